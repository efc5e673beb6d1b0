import { readFileSync } from 'node:fs'
import { createSecureContext, type SecureContextOptions } from 'node:tls'
import type { TlsOptions } from '@kvorum/client'
import { pemText } from '@kvorum/model'
import type { TlsFiles } from './connection.js'

/** What the files hold that the flags name. Throws where one cannot be read, or is not what its flag needs. */
export function readTls({ caFile, certFile, keyFile, serverName, insecureSkipVerify }: TlsFiles): TlsOptions {
  return {
    insecureSkipVerify,
    ...(serverName === '' ? {} : { serverName }),
    ...(caFile === '' ? {} : { ca: read('--cacert', caFile) }),
    ...(certFile === '' ? {} : readPair(certFile, keyFile)),
  }
}

/** The errors of OpenSSL name neither the file nor the flag. */
function readPair(certFile: string, keyFile: string): { cert: Buffer; key: Buffer } {
  const [cert, key] = [read('--cert', certFile), read('--key', keyFile)]
  const code = errorOf({ cert, key })
  if (code === null) return { cert, key }
  if (errorOf({ cert }) === 'ERR_OSSL_PEM_NO_START_LINE')
    throw new Error(`--cert ${certFile} contains no certificate in PEM format`)
  if (errorOf({ key }) !== null)
    throw new Error(`--key ${keyFile} contains no private key in PEM format, or the key has a passphrase`)
  if (code === 'ERR_OSSL_X509_KEY_VALUES_MISMATCH')
    throw new Error(`the key in --key ${keyFile} does not belong to the certificate in --cert ${certFile}`)
  // The client reports any other problem.
  return { cert, key }
}

/** The code of the error with which TLS refuses these; null: it takes them. */
function errorOf(options: SecureContextOptions): string | null {
  try {
    createSecureContext(options)
    return null
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? ''
  }
}

function read(flag: string, path: string): Buffer {
  try {
    return Buffer.from(pemText(readFileSync(path)), 'latin1')
  } catch (error) {
    throw new Error(`${flag} ${path} cannot be read (${(error as NodeJS.ErrnoException).code})`, {
      cause: error,
    })
  }
}

import { X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { accepted, rejected, type Parsed } from '../config/flag.js'
import { pemBlocks } from './pemBlocks.js'
import { readPrivateKey } from './privateKey.js'
import { readRevocationLists, type RevocationList } from './revocation.js'

/** What one side shows of itself: certificate, with its chain, and key. PEM, and nothing else in it. */
export interface Pair {
  readonly cert: string
  readonly key: string
  /** Names the certificate's file. */
  readonly file: string
  /** When the certificate ends, in Unix milliseconds. */
  readonly notAfter: number
}

/** What one side uses, checked against each other. */
export interface Material {
  readonly own: Pair
  /** Shown when this side dials. */
  readonly dial: Pair
  readonly ca: string | null
  readonly revoked: readonly RevocationList[]
}

export interface MaterialFile {
  readonly flag: string
  readonly path: string
  readonly bytes: Buffer
}

export interface MaterialFiles {
  readonly cert: MaterialFile
  readonly key: MaterialFile
  readonly ca: MaterialFile | null
  readonly crl: MaterialFile | null
  readonly dial: { readonly cert: MaterialFile; readonly key: MaterialFile } | null
}

/** The material, or the sentence that says what is wrong with the files. */
export function checkMaterial(files: MaterialFiles): Parsed<Material> {
  const own = readPair(files.cert, files.key)
  if (!own.ok) return own
  const dial = files.dial === null ? own : readPair(files.dial.cert, files.dial.key)
  if (!dial.ok) return dial
  const ca = files.ca === null ? null : readCertificates(files.ca)
  if (ca !== null && !ca.ok) return ca
  const revoked = files.crl === null ? accepted([]) : readRevoked(files.crl)
  if (!revoked.ok) return revoked
  return accepted({
    own: own.value,
    dial: dial.value,
    ca: ca === null ? null : textOf(ca.value),
    revoked: revoked.value,
  })
}

const named = ({ flag, path }: MaterialFile): string => `${flag} ${path}`

function readPair(cert: MaterialFile, key: MaterialFile): Parsed<Pair> {
  const certificates = readCertificates(cert)
  if (!certificates.ok) return certificates
  const secret = readPrivateKey(pemBlocks(key.bytes), named(key))
  if (!secret.ok) return secret
  const [own, ...others] = certificates.value
  if (!own!.checkPrivateKey(secret.value)) {
    const isLater = others.some(other => other.checkPrivateKey(secret.value))
    return rejected(
      isLater
        ? `The certificate of the key in ${named(key)} must come first in ${named(cert)}, before the CA certificates.`
        : `The key in ${named(key)} does not belong to the certificate in ${named(cert)}.`,
    )
  }
  return usable({
    cert: textOf(certificates.value),
    key: secret.value.export({ type: 'pkcs8', format: 'pem' }) as string,
    file: named(cert),
    notAfter: Date.parse(own!.validTo),
  })
}

/** OpenSSL has rules of its own, such as for the size of keys. A listener that met them would throw. */
function usable(pair: Pair): Parsed<Pair> {
  try {
    createSecureContext({ cert: pair.cert, key: pair.key })
    return accepted(pair)
  } catch (error) {
    return rejected(`The certificate in ${pair.file} cannot be used for TLS (${(error as Error).message}).`)
  }
}

function readCertificates(file: MaterialFile): Parsed<readonly X509Certificate[]> {
  const blocks = pemBlocks(file.bytes).filter(({ label }) => label === 'CERTIFICATE')
  if (blocks.length === 0) return rejected(`${named(file)} contains no certificate in PEM format.`)
  try {
    return accepted(blocks.map(({ der }) => new X509Certificate(der)))
  } catch {
    return rejected(`${named(file)} contains a certificate that cannot be read.`)
  }
}

const textOf = (certificates: readonly X509Certificate[]): string => certificates.join('')

function readRevoked(file: MaterialFile): Parsed<readonly RevocationList[]> {
  try {
    return accepted(readRevocationLists(file.bytes))
  } catch {
    return rejected(`${named(file)} contains no certificate revocation list in PEM or DER format.`)
  }
}

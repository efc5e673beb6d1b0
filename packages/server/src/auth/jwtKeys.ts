import { createPublicKey, createSecretKey, type KeyObject } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { jwtVerify, SignJWT } from 'jose'
import type { JwtConfig } from '../config/authToken.js'
import { pemText } from '@kvorum/model'
import { accepted, rejected, type Parsed } from '../config/flag.js'
import { pemBlocks } from '../tls/pemBlocks.js'
import { readPrivateKey } from '../tls/privateKey.js'

export interface JwtKeys {
  /** Null: this member checks tokens, and makes none. */
  readonly sign: KeyObject | null
  readonly verify: KeyObject
  /** `pub-key` is not that of `priv-key`, and does not count. */
  readonly hasOtherPublicKey: boolean
}

/** The keys that --auth-token names, or the sentence that says why they are of no use. */
export async function readKeys(config: JwtConfig): Promise<Parsed<JwtKeys>> {
  const keys = config.method.startsWith('HS') ? readSecret(config) : readPair(config)
  if (!keys.ok) return keys
  const problem = judgeKind(config.method, keys.value.verify) ?? (await tryOut(config.method, keys.value))
  if (problem === null) return keys
  const file = config.privateKey === '' ? `pub-key ${config.publicKey}` : `priv-key ${config.privateKey}`
  return rejected(`--auth-token: ${file} cannot be used with ${config.method}: ${problem}.`)
}

function readSecret({ privateKey }: JwtConfig): Parsed<JwtKeys> {
  const bytes = readFile('priv-key', privateKey)
  if (!bytes.ok) return bytes
  if (bytes.value.length === 0) return rejected(`--auth-token: priv-key ${privateKey} is empty.`)
  const secret = createSecretKey(bytes.value)
  return accepted({ sign: secret, verify: secret, hasOtherPublicKey: false })
}

function readPair({ privateKey, publicKey }: JwtConfig): Parsed<JwtKeys> {
  const open = publicKey === '' ? accepted(null) : readPublic(publicKey)
  if (!open.ok) return open
  if (privateKey === '') return accepted({ sign: null, verify: open.value!, hasOtherPublicKey: false })
  const bytes = readFile('priv-key', privateKey)
  if (!bytes.ok) return bytes
  const sign = readPrivateKey(pemBlocks(bytes.value), `priv-key ${privateKey}`)
  if (!sign.ok) return rejected(`--auth-token: ${sign.reason}`)
  const verify = createPublicKey(sign.value)
  const hasOtherPublicKey = open.value !== null && !open.value.equals(verify)
  return accepted({ sign: sign.value, verify, hasOtherPublicKey })
}

function readPublic(path: string): Parsed<KeyObject | null> {
  const bytes = readFile('pub-key', path)
  if (!bytes.ok) return bytes
  try {
    return accepted(createPublicKey(pemText(bytes.value)))
  } catch {
    return rejected(`--auth-token: pub-key ${path} contains no public key or certificate in PEM format.`)
  }
}

function readFile(option: string, path: string): Parsed<Buffer> {
  try {
    return accepted(readFileSync(path))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    return rejected(`--auth-token: ${option} ${path} cannot be read (${code ?? String(error)}).`)
  }
}

/** What keys a method takes, by the first letters of its name; of ECDSA each takes one curve. */
const KINDS: Readonly<Record<string, string>> = { RS: 'rsa', PS: 'rsa', ES: 'ec', Ed: 'ed25519' }
const CURVES: Readonly<Record<string, string>> = {
  ES256: 'prime256v1',
  ES384: 'secp384r1',
  ES512: 'secp521r1',
}

/** Null: the key is of the kind that the method takes. */
function judgeKind(method: string, key: KeyObject): string | null {
  const kind = KINDS[method.slice(0, 2)]
  if (kind === undefined) return null
  if (key.asymmetricKeyType !== kind) return `its type is ${key.asymmetricKeyType}, not ${kind}`
  const curve = key.asymmetricKeyDetails?.namedCurve
  const wanted = CURVES[method]
  return wanted === undefined || curve === wanted ? null : `its curve is ${curve}, not ${wanted}`
}

/** Null: a token that is made is believed. The library has rules of its own, about the length of keys for instance. */
async function tryOut(method: string, { sign, verify }: JwtKeys): Promise<string | null> {
  if (sign === null) return null
  try {
    const token = await new SignJWT({}).setProtectedHeader({ alg: method }).sign(sign)
    await jwtVerify(token, verify, { algorithms: [method] })
    return null
  } catch (error) {
    return (error as Error).message
  }
}

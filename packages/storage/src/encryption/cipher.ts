import { createCipheriv, createDecipheriv } from 'node:crypto'
import { assert, toKeyString } from '@kvorum/model'

/** A key that data on disk is encrypted with. Its number tells it from the others of the same data directory. */
export interface DataKey {
  readonly number: number
  readonly secret: Uint8Array
}

export const SECRET_BYTES = 32

const ALGORITHM = 'aes-256-gcm'
const TAG_BYTES = 16
/** Number of the key and of the text. */
const HEAD_BYTES = 12
const NONCE_BYTES = 12

/** How much longer an encrypted text is. */
export const CIPHER_BYTES = HEAD_BYTES + TAG_BYTES

/**
 * Encrypts what goes to disk, and reads it back:
 *
 *     number of the key (4)   number of the text (8)   the text, as long as before   tag (16)
 *
 * The number of the text is the nonce. It counts from 0 for each key, so whoever encrypts draws a key of its own at its
 * start: then no nonce is ever used twice, also where a directory was copied or put back.
 */
export class DiskCipher {
  readonly #secrets = new Map<number, Uint8Array>()
  #own: DataKey
  #texts = 0

  /** `own` has encrypted nothing yet; `others` are for reading. */
  constructor(own: DataKey, others: Iterable<DataKey> = []) {
    for (const each of others) this.#secrets.set(each.number, each.secret)
    this.#own = own
    this.use(own)
  }

  /** Encrypts with another new key from now on. */
  use(own: DataKey): void {
    assert(own.secret.length === SECRET_BYTES, () => `a key has ${own.secret.length} bytes`)
    assert(!this.#secrets.has(own.number), () => `key ${own.number} is not new`)
    this.#secrets.set(own.number, own.secret)
    this.#own = own
    this.#texts = 0
  }

  /** `about` is not encrypted, and has to be the same when the text is read: it binds the text to its place. */
  encrypt(text: Uint8Array, about: Uint8Array): Buffer {
    const bytes = Buffer.allocUnsafe(text.length + CIPHER_BYTES)
    bytes.writeUInt32BE(this.#own.number, 0)
    bytes.writeBigUInt64BE(BigInt(this.#texts++), 4)
    const cipher = createCipheriv(ALGORITHM, this.#own.secret, nonceOf(bytes))
    cipher.setAAD(about)
    bytes.set(cipher.update(text), HEAD_BYTES)
    cipher.final()
    bytes.set(cipher.getAuthTag(), HEAD_BYTES + text.length)
    return bytes
  }

  /** Null: it was encrypted with a key that is not known here, or it is not what was written. */
  decrypt(encrypted: Uint8Array, about: Uint8Array): Buffer | null {
    const bytes = Buffer.from(encrypted.buffer, encrypted.byteOffset, encrypted.length)
    if (bytes.length < CIPHER_BYTES) return null
    const secret = this.#secrets.get(bytes.readUInt32BE(0))
    if (secret === undefined) return null
    const end = bytes.length - TAG_BYTES
    const decipher = createDecipheriv(ALGORITHM, secret, nonceOf(bytes), { authTagLength: TAG_BYTES })
    decipher.setAAD(about)
    decipher.setAuthTag(bytes.subarray(end))
    const text = decipher.update(bytes.subarray(HEAD_BYTES, end))
    try {
      decipher.final()
      return text
    } catch {
      return null
    }
  }
}

/** Tells an encrypted text from every other one of the same store. */
export const textName = (encrypted: Uint8Array): string => toKeyString(encrypted.subarray(0, HEAD_BYTES))

export const NO_TEXT = '\0'.repeat(HEAD_BYTES)

function nonceOf(bytes: Buffer): Buffer {
  const nonce = Buffer.alloc(NONCE_BYTES)
  bytes.copy(nonce, NONCE_BYTES - 8, 4, HEAD_BYTES)
  return nonce
}

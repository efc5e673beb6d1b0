import { randomBytes } from 'node:crypto'
import type { ReadableFile } from '@kvorum/backup'
import { CIPHER_BYTES, DiskCipher, SECRET_BYTES } from '@kvorum/storage'
import { nameOf, unwrap, wrap } from './wrappedKeys.js'

/**
 * A snapshot that is encrypted by itself, so that it can be taken elsewhere:
 *
 *     kvorumEF   format (1): 1   name of the key in the key file (8)   the file's own key, encrypted with that one (60)
 *     pieces of 64 KiB, each encrypted; the last may be shorter, and says that it is the last
 */
const MAGIC = Buffer.from('kvorumEF')
const FORMAT = 1
const NAME_BYTES = 8
const WRAPPED_BYTES = 60
const HEAD_BYTES = MAGIC.length + 1 + NAME_BYTES + WRAPPED_BYTES
const PIECE_BYTES = 64 * 1024
const KEY_NUMBER = 1

/** Binds a piece to its place, so that none can be left out, repeated or cut off at the end. */
function aboutPiece(piece: number, isLast: boolean): Buffer {
  const about = Buffer.alloc(7)
  about.writeUIntBE(piece, 0, 6)
  about.writeUInt8(isLast ? 1 : 0, 6)
  return about
}

/** Takes what is to stand behind the bytes before. */
export interface Appending {
  writeFile(bytes: Uint8Array): Promise<void>
}

export class EncryptedWriter {
  readonly #handle: Appending
  readonly #master: Uint8Array
  readonly #key = { number: KEY_NUMBER, secret: randomBytes(SECRET_BYTES) }
  readonly #cipher = new DiskCipher(this.#key)
  #piece = 0
  /** Never a whole piece: only at the end it is known which is the last. */
  #rest: Buffer = Buffer.alloc(0)

  constructor(handle: Appending, master: Uint8Array) {
    this.#handle = handle
    this.#master = master
  }

  async write(bytes: Uint8Array): Promise<void> {
    if (this.#piece === 0 && this.#rest.length === 0) await this.#handle.writeFile(this.#head())
    const all = Buffer.concat([this.#rest, bytes])
    let at = 0
    for (; all.length - at > PIECE_BYTES; at += PIECE_BYTES)
      await this.#write(all.subarray(at, at + PIECE_BYTES), false)
    this.#rest = all.subarray(at)
  }

  end(): Promise<void> {
    return this.#write(this.#rest, true)
  }

  #write(text: Uint8Array, isLast: boolean): Promise<void> {
    return this.#handle.writeFile(this.#cipher.encrypt(text, aboutPiece(this.#piece++, isLast)))
  }

  #head(): Buffer {
    const { by, secret } = wrap(this.#key, this.#master)
    return Buffer.concat([MAGIC, Buffer.of(FORMAT), Buffer.from(by, 'hex'), Buffer.from(secret, 'base64')])
  }
}

/** Null: the file is not encrypted. A string: why it cannot be read, behind its name. */
export async function openEncrypted(
  source: ReadableFile,
  masters: readonly Uint8Array[],
): Promise<ReadableFile | string | null> {
  const head = await source.read(0, HEAD_BYTES)
  if (!head.subarray(0, MAGIC.length).equals(MAGIC)) return null
  if (head[MAGIC.length] !== FORMAT) return 'was written by a later version of kvorum'
  if (masters.length === 0) return 'is encrypted: name the file with its key in --encryption-key-file'
  const from = MAGIC.length + 1
  const by = head.subarray(from, from + NAME_BYTES).toString('hex')
  const secret = head.subarray(from + NAME_BYTES).toString('base64')
  const key = unwrap({ number: KEY_NUMBER, by, secret }, masters)
  if (key === null)
    return masters.some(master => nameOf(master) === by)
      ? 'is damaged or incomplete'
      : 'was encrypted with a key that is not in --encryption-key-file'
  const file = new EncryptedFile(source, new DiskCipher(key))
  return (await file.hasEnd()) ? file : 'is damaged or incomplete'
}

class EncryptedFile implements ReadableFile {
  readonly size: number
  readonly #source: ReadableFile
  readonly #cipher: DiskCipher
  readonly #pieces: number
  #last: { readonly piece: number; readonly text: Buffer } | null = null

  constructor(source: ReadableFile, cipher: DiskCipher) {
    const bytes = source.size - HEAD_BYTES
    this.#source = source
    this.#cipher = cipher
    this.#pieces = Math.ceil(bytes / (PIECE_BYTES + CIPHER_BYTES))
    this.size = bytes - this.#pieces * CIPHER_BYTES
  }

  async read(offset: number, length: number): Promise<Buffer> {
    const parts: Buffer[] = []
    const end = Math.min(offset + length, this.size)
    for (let at = offset; at < end;) {
      const piece = Math.floor(at / PIECE_BYTES)
      const from = at - piece * PIECE_BYTES
      const part = (await this.#read(piece)).subarray(from, from + end - at)
      parts.push(part)
      at += part.length
    }
    return Buffer.concat(parts)
  }

  /** Whether the last piece is the one that was written last. */
  hasEnd(): Promise<boolean> {
    return this.#read(this.#pieces - 1).then(
      () => true,
      () => false,
    )
  }

  close(): Promise<void> {
    return this.#source.close()
  }

  async #read(piece: number): Promise<Buffer> {
    if (this.#last?.piece === piece) return this.#last.text
    const bytes = await this.#source.read(
      HEAD_BYTES + piece * (PIECE_BYTES + CIPHER_BYTES),
      PIECE_BYTES + CIPHER_BYTES,
    )
    const text = this.#cipher.decrypt(bytes, aboutPiece(piece, piece === this.#pieces - 1))
    if (text === null) throw new DamagedFileError()
    this.#last = { piece, text }
    return text
  }
}

/** A part of an encrypted file is not what was written. */
export class DamagedFileError extends Error {
  override readonly name = 'DamagedFileError'
  constructor() {
    super('a part of it was changed or is missing')
  }
}

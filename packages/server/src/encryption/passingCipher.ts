import { createCipheriv, randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { DiskCipher, SECRET_BYTES } from '@kvorum/storage'
import { STORE } from '../foundData.js'
import { KEYS_FILE } from './wrappedKeys.js'

/** Whether what is kept in this data directory is encrypted: then files that are there for a moment are, too. */
export const isEncrypted = (dataDir: string): boolean => existsSync(join(dataDir, STORE, KEYS_FILE))

/** With a key that nobody keeps. */
export const passingCipher = (): DiskCipher =>
  new DiskCipher({ number: 1, secret: randomBytes(SECRET_BYTES) })

const BLOCK_BYTES = 16

/** For a file that is read by whoever wrote it, and of which every byte is written once. Turns text into cipher text and back. */
export class FileCipher {
  readonly #secret = randomBytes(SECRET_BYTES)

  /** `offset`: where the bytes lie in the file. */
  turn(bytes: Uint8Array, offset: number): Buffer {
    const counter = Buffer.alloc(BLOCK_BYTES)
    counter.writeBigUInt64BE(BigInt(Math.floor(offset / BLOCK_BYTES)), 8)
    const cipher = createCipheriv('aes-256-ctr', this.#secret, counter)
    cipher.update(Buffer.alloc(offset % BLOCK_BYTES))
    return cipher.update(bytes)
  }
}

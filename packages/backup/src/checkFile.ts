import { createHash } from 'node:crypto'
import type { ReadableFile } from './readableFile.js'

const HASH_BYTES = 32
const READ_BYTES = 1024 * 1024

/** The SHA-256 hash that stands behind a file of a backup; null: it is not that of the file. */
export async function hashAtEnd(
  file: ReadableFile,
  told: (bytes: number) => void = () => undefined,
): Promise<string | null> {
  const end = file.size - HASH_BYTES
  if (end < 0) return null
  const hash = createHash('sha256')
  for (let at = 0; at < end; at += READ_BYTES) {
    const bytes = await file.read(at, Math.min(READ_BYTES, end - at))
    hash.update(bytes)
    told(bytes.length)
  }
  const found = hash.digest()
  return found.equals(await file.read(end, HASH_BYTES)) ? found.toString('hex') : null
}

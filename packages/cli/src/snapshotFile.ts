import { createHash } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { open, rename, rm, type FileHandle } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { pb } from '@kvorum/protocol'

const HASH_BYTES = 32
const SECTOR_BYTES = 512

export type Piece = Pick<pb.SnapshotResponse, 'blob' | 'version' | 'remaining_bytes'>

/** Told how many bytes have come, and how many have not. */
type Told = (got: number, left: number) => void

/** What brings the bytes into the file, in their order. */
export interface Writer {
  write(bytes: Uint8Array): Promise<void>
  end(): Promise<void>
}

const plainWriter = (handle: FileHandle): Writer => ({
  write: bytes => handle.writeFile(bytes),
  end: () => Promise.resolve(),
})

export interface SavedSnapshot {
  readonly bytes: number
  /** Of the server's storage; '' where it does not say. */
  readonly version: string
}

/**
 * Writes what the server sends to `file`. It is written under another name, checked against
 * the hash at its end, synced, and only then named.
 */
export async function saveSnapshot(
  file: string,
  responses: AsyncIterable<Piece>,
  told: Told = () => undefined,
  writerOn: (handle: FileHandle) => Writer = plainWriter,
): Promise<SavedSnapshot> {
  if (existsSync(file) && statSync(file).isDirectory())
    throw new Error(`${file} is a directory; name a file, such as ${join(file, 'snapshot.db')}`)
  const part = `${file}.part`
  const handle = await create(part)
  try {
    const writer = writerOn(handle)
    const saved = await receive(writer, responses, told)
    await writer.end()
    await handle.sync()
    await handle.close()
    await rename(part, file)
    await syncName(file)
    return saved
  } catch (error) {
    await handle.close().catch(() => undefined)
    await rm(part, { force: true })
    throw error
  }
}

async function create(part: string): Promise<FileHandle> {
  try {
    return await open(part, 'w', 0o600)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    const why = code === 'ENOENT' ? `the folder ${dirname(part)} does not exist` : String(code)
    throw new Error(`could not open ${part}: ${why}`, { cause: error })
  }
}

/** A file whose name is not on disk may be gone after a power cut. Windows has no handles of directories. */
async function syncName(file: string): Promise<void> {
  if (process.platform === 'win32') return
  const directory = await open(dirname(file), 'r')
  try {
    await directory.sync()
  } finally {
    await directory.close()
  }
}

/** The hash may come in a message of its own, or not: the last bytes are held back until there are no more. */
async function receive(writer: Writer, responses: AsyncIterable<Piece>, told: Told): Promise<SavedSnapshot> {
  const hash = createHash('sha256')
  let tail: Buffer = Buffer.alloc(0)
  let bytes = 0
  let version = ''
  for await (const { blob, version: said, remaining_bytes: left } of responses) {
    version ||= said
    await writer.write(blob)
    bytes += blob.length
    told(bytes, Number(left))
    const all = Buffer.concat([tail, blob])
    const known = Math.max(0, all.length - HASH_BYTES)
    hash.update(all.subarray(0, known))
    tail = all.subarray(known)
  }
  if (bytes % SECTOR_BYTES !== HASH_BYTES || !hash.digest().equals(tail))
    throw new Error('the snapshot was damaged or incomplete when it arrived; nothing was saved')
  return { bytes, version }
}

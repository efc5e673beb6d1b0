import { createHash } from 'node:crypto'
import { open, type FileHandle } from 'node:fs/promises'
import { plainFile, type ReadableFile } from '@kvorum/backup'
import { BboltError, openBbolt, readBuckets, readEntries } from '@kvorum/storage'
import { accepted } from '../config/flag.js'
import { DamagedFileError, openEncrypted } from '../encryption/encryptedFile.js'
import { readKeyFile } from '../encryption/keyFile.js'
import type { BboltBucket, BboltEntry, BboltFile } from '@kvorum/storage'

/** What is wrong with a snapshot file, or with the place it shall go to: one sentence for the operator. */
export class SnapshotError extends Error {
  override readonly name = 'SnapshotError'
}

const HASH_BYTES = 32
/** The hash makes the file this much longer than whole sectors; a bare database file is not. */
const SECTOR_BYTES = 512
const CHUNK_BYTES = 1024 * 1024

/** What a database has, a page of a bucket at a time; nothing where there is no such bucket. */
export interface Buckets {
  readonly entries: (name: string) => AsyncGenerator<BboltEntry[], void, undefined>
}

/** A snapshot file, opened and found to be one. */
export interface SourceFile extends Buckets {
  readonly path: string
  /** Of the database, without the hash behind it. */
  readonly bytes: number
  readonly hashed: boolean
  readonly database: BboltFile
  readonly buckets: readonly BboltBucket[]
  readonly handle: ReadableFile
}

/** The caller closes `handle`. `keyFile` is for one that is encrypted; '': there is none. Throws SnapshotError. */
export async function openSource(path: string, keyFile = ''): Promise<SourceFile> {
  const masters = await mastersIn(keyFile)
  const handle = await openFile(path)
  return openDatabase(path, plainFile(handle, (await handle.stat()).size), masters)
}

export async function mastersIn(keyFile: string): Promise<readonly Uint8Array[]> {
  const keys = keyFile === '' ? accepted([]) : await readKeyFile(keyFile)
  if (!keys.ok) throw new SnapshotError(keys.reason)
  return keys.value
}

/** The same of a file that is open, which is closed where it is none. `masters`: keys for one that is encrypted. */
export async function openDatabase(
  path: string,
  stored: ReadableFile,
  masters: readonly Uint8Array[],
): Promise<SourceFile> {
  try {
    const handle = await decrypted(path, stored, masters)
    const { size } = handle
    const hashed = size % SECTOR_BYTES === HASH_BYTES
    const bytes = hashed ? size - HASH_BYTES : size
    const read = async (offset: number, length: number): Promise<Buffer> =>
      handle.read(offset, Math.max(0, Math.min(length, bytes - offset)))
    const database = await openBbolt(read, bytes)
    const buckets = await readBuckets(database)
    return { path, bytes, hashed, database, buckets, handle, entries: entriesIn(database, buckets) }
  } catch (error) {
    await stored.close()
    throw asSnapshotError(path, error)
  }
}

export async function decrypted(
  path: string,
  stored: ReadableFile,
  masters: readonly Uint8Array[],
): Promise<ReadableFile> {
  const encrypted = await openEncrypted(stored, masters)
  if (typeof encrypted === 'string') throw new SnapshotError(`${path} ${encrypted}.`)
  return encrypted ?? stored
}

const entriesIn = (database: BboltFile, buckets: readonly BboltBucket[]): Buckets['entries'] =>
  async function* (name) {
    const bucket = buckets.find(candidate => candidate.name.toString('latin1') === name)
    if (bucket !== undefined) yield* readEntries(database, bucket)
  }

async function openFile(path: string): Promise<FileHandle> {
  try {
    return await open(path, 'r')
  } catch (error) {
    throw new SnapshotError(`${path} cannot be read (${(error as NodeJS.ErrnoException).code}).`)
  }
}

export const asSnapshotError = (path: string, error: unknown): unknown =>
  error instanceof BboltError || error instanceof DamagedFileError
    ? new SnapshotError(`${path} is not a snapshot, or is damaged: ${error.message}.`)
    : error

/** Throws unless the hash at the file's end is that of the rest. */
export async function checkHash({ path, bytes, hashed, handle }: SourceFile): Promise<void> {
  if (!hashed)
    throw new SnapshotError(
      `${path} has no hash at its end, so it may be incomplete. To use it anyway, add --skip-hash-check.`,
    )
  const hash = createHash('sha256')
  for (let at = 0; at < bytes; at += CHUNK_BYTES) {
    hash.update(await handle.read(at, Math.min(CHUNK_BYTES, bytes - at)))
  }
  if (!hash.digest().equals(await handle.read(bytes, HASH_BYTES)))
    throw new SnapshotError(`${path} is damaged: its content does not match its hash.`)
}

export const entriesOf = (source: Buckets, name: string): ReturnType<Buckets['entries']> =>
  source.entries(name)

/** A small bucket as a whole. */
export async function bucketOf(source: Buckets, name: string): Promise<Map<string, Buffer>> {
  const entries = new Map<string, Buffer>()
  for await (const page of entriesOf(source, name)) {
    for (const { key, value } of page) entries.set(key.toString('latin1'), value)
  }
  return entries
}

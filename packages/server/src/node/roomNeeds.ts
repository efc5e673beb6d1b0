import { statfs } from 'node:fs/promises'
import { LIMITS } from '@kvorum/model'
import { LEVEL_OPTIONS } from '@kvorum/storage'

export interface FileSystem {
  /** What this process may still write. */
  readonly freeBytes: number
  readonly bytes: number
}

export async function fileSystemOf(path: string): Promise<FileSystem> {
  const { bavail, blocks, bsize } = await statfs(path)
  return { freeBytes: bavail * bsize, bytes: blocks * bsize }
}

/** For deciding whether a write fits. Some file systems report a size of zero, such as ramfs: they count as unlimited. */
export async function roomOf(path: string): Promise<FileSystem> {
  const found = await fileSystemOf(path)
  return found.bytes === 0 ? { freeBytes: Infinity, bytes: Infinity } : found
}

export const freeBytesOf = async (path: string): Promise<number> => (await roomOf(path)).freeBytes

/**
 * How a node divides up the disk of its data directory. It keeps 112 MiB free, or a third of a disk smaller than 336 MiB. On top
 * of that, the log reserves 8 MiB, and storeReserve.ts up to 45 MiB for the next start.
 */
export interface RoomNeeds {
  /** Client writes may not use this, so that all that the node holds in memory for the state store can be written. */
  readonly keptBytes: number
  /** The part of it that the state store may need beyond a batch's own bytes: it writes and merges tables at any time. */
  readonly storeBytes: number
  /** Its tables are of about this size. */
  readonly writeBufferBytes: number
}

/** A batch goes to the store's own log first, and into a table later. */
export const COPIES = 2
const STORE_BYTES = 2 * LEVEL_OPTIONS.writeBufferBytes
const KEPT_BYTES = STORE_BYTES + COPIES * LIMITS.overlayBytesMax
/**
 * Shares of a small disk, where the state store makes do with smaller tables. What is kept beyond its own needs is for deletions,
 * which take some space before they free any.
 */
const KEPT_SHARE = 1 / 3
const STORE_SHARE = 1 / 8
const WRITE_BUFFER_SHARE = 1 / 32

export const roomNeedsOf = (diskBytes: number): RoomNeeds => ({
  keptBytes: Math.min(KEPT_BYTES, Math.floor(diskBytes * KEPT_SHARE)),
  storeBytes: Math.min(STORE_BYTES, Math.floor(diskBytes * STORE_SHARE)),
  writeBufferBytes: Math.min(LEVEL_OPTIONS.writeBufferBytes, Math.floor(diskBytes * WRITE_BUFFER_SHARE)),
})

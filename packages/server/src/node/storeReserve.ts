import { constants } from 'node:fs'
import { open, stat, truncate, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { unevenBytes } from '@kvorum/storage'

/**
 * LevelDB turns its log into a table whenever it is opened, and removes the log only then. So a start needs as much room as the
 * log takes, and on a disk that somebody else has filled there is none. This file holds that room, beside the state store:
 *
 *     <store>/reserve
 *
 * It grows with the log, and is given up by a start that needs it. What it could not have it asks for again with the next
 * batch.
 */
export const storeReserveOf = (store: string): string => join(store, 'reserve')

/** For the small files that every opening writes. */
const LEAST_BYTES = 1024 * 1024
const STEP_BYTES = 4 * 1024 * 1024

export class StoreReserve {
  readonly #file: string
  readonly #writeBufferBytes: number
  /** Not less than what LevelDB has in its log: it begins a new one when its buffer is full. */
  #logBytes = 0
  #heldBytes: number | null = null

  constructor(store: string, writeBufferBytes: number) {
    this.#file = storeReserveOf(store)
    this.#writeBufferBytes = writeBufferBytes
  }

  /** To be called with the size of every batch. A disk without room is no failure. */
  async follow(batchBytes: number): Promise<void> {
    if (this.#logBytes >= this.#writeBufferBytes) this.#logBytes = 0
    this.#logBytes += batchBytes
    const wanted = reserveFor(this.#logBytes)
    this.#heldBytes ??= await sizeOf(this.#file)
    if (this.#heldBytes >= wanted) return
    this.#heldBytes = (await grow(this.#file, this.#heldBytes, wanted)) ? wanted : null
  }
}

/** At least half of the least beyond what the log has. */
const reserveFor = (logBytes: number): number =>
  LEAST_BYTES + Math.ceil((logBytes - LEAST_BYTES / 2) / STEP_BYTES) * STEP_BYTES

const sizeOf = (file: string): Promise<number> =>
  stat(file).then(
    ({ size }) => size,
    () => 0,
  )

async function grow(file: string, from: number, to: number): Promise<boolean> {
  let handle: FileHandle | null = null
  try {
    handle = await open(file, constants.O_WRONLY | constants.O_CREAT, 0o600)
    const piece = unevenBytes(LEAST_BYTES)
    for (let at = from; at < to;)
      at += (await handle.write(piece, 0, Math.min(piece.length, to - at), at)).bytesWritten
    await handle.datasync()
    return true
  } catch {
    await truncate(file, from).catch(() => undefined)
    return false
  } finally {
    await handle?.close()
  }
}

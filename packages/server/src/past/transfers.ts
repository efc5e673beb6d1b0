import { createHash, randomUUID } from 'node:crypto'
import { ok, type Result, type Revision } from '@kvorum/model'
import type { MadeSnapshot, Snapshots } from '../snapshot/snapshots.js'

/** A file on its way to a client. */
export interface Transfer {
  readonly id: string
  readonly file: SentFile
}

export interface SentFile extends MadeSnapshot {
  /** With the hash behind it. */
  readonly wholeBytes: number
}

const HASH_BYTES = 32
const BLOB_BYTES = 64 * 1024

/** What a client gets: the file, and its SHA-256 hash, which is that of all of it also where only the end is sent. */
export async function* contentOf(
  file: Pick<MadeSnapshot, 'bytes' | 'read'>,
  from = 0,
): AsyncGenerator<Uint8Array, void, undefined> {
  const hash = createHash('sha256')
  for (let at = 0; at < file.bytes;) {
    const blob = await file.read(at, Math.min(BLOB_BYTES, file.bytes - at))
    if (blob.length === 0) throw new Error('the file has shrunk')
    hash.update(blob)
    at += blob.length
    if (at > from) yield blob.subarray(Math.max(0, blob.length - (at - from)))
  }
  yield hash.digest().subarray(Math.max(0, from - file.bytes))
}

/** How long a file is kept for a client that has gone in the middle. */
const KEPT_MS = 600_000

/** Files that clients fetch. Who loses its connection can go on with the same file for a while. */
export class Transfers {
  readonly #snapshots: Snapshots
  readonly #left = new Map<string, { readonly transfer: Transfer; readonly timer: NodeJS.Timeout }>()

  constructor(snapshots: Snapshots) {
    this.#snapshots = snapshots
  }

  async begin(since: Revision, signal: AbortSignal): Promise<Result<Transfer>> {
    const made = await this.#snapshots.make(signal, since)
    if (made.ok)
      return ok({ id: randomUUID(), file: { ...made.value, wholeBytes: made.value.bytes + HASH_BYTES } })
    const [oldest] = this.#left.values()
    if (made.error.code !== 'tooManyRequests' || oldest === undefined) return made
    await this.#drop(oldest.transfer)
    return this.begin(since, signal)
  }

  /** Null: it is not here any more, or somebody is fetching it. */
  resume(id: string): Transfer | null {
    const left = this.#left.get(id)
    if (left === undefined) return null
    clearTimeout(left.timer)
    this.#left.delete(id)
    return left.transfer
  }

  /** Its client has gone, and may come back. */
  leave(transfer: Transfer): void {
    const timer = setTimeout(() => void this.#drop(transfer), KEPT_MS)
    timer.unref()
    this.#left.set(transfer.id, { transfer, timer })
  }

  close(): void {
    for (const { transfer } of [...this.#left.values()]) void this.#drop(transfer)
  }

  async #drop(transfer: Transfer): Promise<void> {
    clearTimeout(this.#left.get(transfer.id)?.timer)
    this.#left.delete(transfer.id)
    await transfer.file.close()
  }
}

import { createHash, randomUUID } from 'node:crypto'
import { ok, type Result, type Revision } from '@kvorum/model'
import type { MadeSnapshot, Snapshots } from '../snapshot/snapshots.js'

/** A file on its way to a client. */
export interface Transfer {
  readonly id: string
  readonly file: SentFile
}

export interface SentFile extends MadeSnapshot {
  /** Including the hash at its end. */
  readonly wholeBytes: number
}

const HASH_BYTES = 32
const BLOB_BYTES = 64 * 1024

/** What a client gets: the file, then its SHA-256 hash. The hash covers the whole file even if only its end is sent. */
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

/** How long a file is kept for a client that left halfway. A `kvorum backup` that is run again in that time resumes. */
const KEPT_MS = 600_000

/** Files that clients fetch. A client that loses its connection can continue with the same file for a while. */
export class Transfers {
  readonly #snapshots: Snapshots
  /** Every open file, and the one transfer that may read and close it. */
  readonly #open = new Map<string, { readonly made: MadeSnapshot; readonly owner: Transfer }>()
  readonly #left = new Map<string, { readonly transfer: Transfer; readonly timer: NodeJS.Timeout }>()

  constructor(snapshots: Snapshots) {
    this.#snapshots = snapshots
  }

  async begin(since: Revision, signal: AbortSignal): Promise<Result<Transfer>> {
    const made = await this.#snapshots.make(signal, since)
    if (made.ok) return ok(this.#handOver(randomUUID(), made.value))
    const [oldest] = this.#left.values()
    if (made.error.code !== 'tooManyRequests' || oldest === undefined) return made
    await this.#drop(oldest.transfer)
    return this.begin(since, signal)
  }

  /**
   * Null: it is not here any more. A client may notice a lost connection long before the member does, so this also takes the file
   * from a transfer that is still sending it.
   */
  resume(id: string): Transfer | null {
    const open = this.#open.get(id)
    if (open === undefined) return null
    clearTimeout(this.#left.get(id)?.timer)
    this.#left.delete(id)
    return this.#handOver(id, open.made)
  }

  /** Its client has gone, and may come back. */
  leave(transfer: Transfer): void {
    if (!this.owns(transfer)) return
    const timer = setTimeout(() => void this.#drop(transfer), KEPT_MS)
    timer.unref()
    this.#left.set(transfer.id, { transfer, timer })
  }

  /** False once its file is closed, or was resumed on another stream. */
  owns(transfer: Transfer): boolean {
    return this.#open.get(transfer.id)?.owner === transfer
  }

  close(): void {
    for (const { transfer } of [...this.#left.values()]) void this.#drop(transfer)
  }

  #handOver(id: string, made: MadeSnapshot): Transfer {
    const file: SentFile = {
      wholeBytes: made.bytes + HASH_BYTES,
      ...made,
      read: async (offset, length) => {
        if (!this.owns(owner)) throw new Error('the file was closed, or resumed on another stream')
        return made.read(offset, length)
      },
      close: async () => {
        if (!this.owns(owner)) return
        this.#open.delete(id)
        await made.close()
      },
    }
    const owner: Transfer = { id, file }
    this.#open.set(id, { made, owner })
    return owner
  }

  async #drop(transfer: Transfer): Promise<void> {
    clearTimeout(this.#left.get(transfer.id)?.timer)
    this.#left.delete(transfer.id)
    await transfer.file.close()
  }
}

import type { Keyspace } from '../keyspace.js'
import { op } from '../txn.js'

interface Call {
  readonly signal?: AbortSignal
}

/** With fewer jobs than this, sorting them all for each `take` is cheap. */
const LONG_QUEUE = 128
const REMEMBERED = 1_024
/** Jobs that one transaction asks for. Servers allow 128 operations by default. */
const CHECKED_MAX = 32

const OLDEST_FIRST = { sortBy: 'create', order: 'ascending', keysOnly: true } as const

/**
 * Finds a queue's oldest free jobs. The server may have to sort all jobs for that, so the oldest ones of a long queue are
 * remembered. Their order cannot change: a new job is younger than all of them.
 */
export class Backlog {
  readonly #db: Keyspace
  readonly #jobs: Uint8Array
  /** Oldest first. Some may have been finished since. */
  #oldest: readonly Uint8Array[] = []

  constructor(db: Keyspace, jobs: Uint8Array) {
    this.#db = db
    this.#jobs = jobs
  }

  /** The keys of about `wanted` jobs, oldest first; none only if no job is free. `taken`: how many are not free, at most. */
  async free(
    isFree: (key: Uint8Array) => boolean,
    taken: number,
    wanted: number,
    call: Call,
  ): Promise<Uint8Array[]> {
    const remembered = await this.#remembered(isFree, wanted, call)
    if (remembered.length > 0) return remembered
    const { keys, count } = await this.#list(taken + wanted, call)
    this.#oldest = count - taken > LONG_QUEUE ? (await this.#list(taken + REMEMBERED, call)).keys : []
    return keys.filter(isFree)
  }

  async #list(limit: number, call: Call): Promise<{ keys: Uint8Array[]; count: number }> {
    const { entries, count } = await this.#db.range(
      { prefix: this.#jobs },
      { ...call, ...OLDEST_FIRST, limit },
    )
    return { keys: entries.map(({ key }) => key), count }
  }

  async #remembered(isFree: (key: Uint8Array) => boolean, wanted: number, call: Call): Promise<Uint8Array[]> {
    const found = new Set<Uint8Array>()
    while (found.size < wanted) {
      const count = Math.min(2 * wanted, CHECKED_MAX)
      const keys = firstOf(this.#oldest, key => !found.has(key) && isFree(key), count)
      if (keys.length === 0) break
      for (const key of await this.#unfinished(keys, call)) found.add(key)
    }
    return [...found]
  }

  /** Forgets the others. */
  async #unfinished(keys: readonly Uint8Array[], call: Call): Promise<Uint8Array[]> {
    const reads = keys.map(key => op.range({ key }, { keysOnly: true }))
    const { results } = await this.#db.txn({ success: reads }, call)
    const exists = results.map(result => result.kind === 'range' && result.entries.length > 0)
    const finished = new Set(keys.filter((_, at) => !exists[at]))
    this.#oldest = this.#oldest.filter(key => !finished.has(key))
    return keys.filter(key => !finished.has(key))
  }
}

function firstOf<Item>(items: readonly Item[], matches: (item: Item) => boolean, count: number): Item[] {
  const found: Item[] = []
  for (const item of items) if (matches(item) && found.push(item) === count) break
  return found
}

import type { Entry } from '../entry.js'
import type { Keyspace } from '../keyspace.js'
import { op } from '../txn.js'

interface Call {
  readonly signal?: AbortSignal
}

/** With fewer jobs than this, sorting them all for each `take` is cheap. */
const LONG_QUEUE = 128
/** With more, fetching the values of all taken jobs costs more than another request for the free one. */
const FEW_TAKEN = 8
const REMEMBERED = 1_024
/** Jobs that one transaction asks for. Servers allow 128 operations by default. */
const CHECKED = 16

const OLDEST_FIRST = { sortBy: 'create', order: 'ascending' } as const

/**
 * Finds a queue's oldest free job. The server may have to sort all jobs for that, so the oldest ones of a long queue are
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

  /** `taken`: how many jobs are not free, at most. 'gone': another worker has just finished the one that was found. */
  async first(
    isFree: (key: Uint8Array) => boolean,
    taken: number,
    call: Call,
  ): Promise<Entry | 'none' | 'gone'> {
    const remembered = await this.#firstRemembered(isFree, call)
    if (remembered !== undefined) return remembered
    const jobs = { prefix: this.#jobs }
    const keysOnly = taken > FEW_TAKEN
    const { entries, count } = await this.#db.range(jobs, {
      ...call,
      ...OLDEST_FIRST,
      limit: taken + 1,
      keysOnly,
    })
    if (count - taken > LONG_QUEUE) {
      const many = { ...call, ...OLDEST_FIRST, limit: taken + REMEMBERED, keysOnly: true }
      this.#oldest = (await this.#db.range(jobs, many)).entries.map(({ key }) => key)
    } else this.#oldest = []
    const first = entries.find(({ key }) => isFree(key))
    if (first === undefined) return 'none'
    return keysOnly ? ((await this.#db.get(first.key, call)) ?? 'gone') : first
  }

  async #firstRemembered(isFree: (key: Uint8Array) => boolean, call: Call): Promise<Entry | undefined> {
    for (;;) {
      const keys = firstOf(this.#oldest, isFree, CHECKED)
      if (keys.length === 0) return undefined
      const reads = keys.map(key => op.range({ key }, { keysOnly: true }))
      const { results } = await this.#db.txn({ success: reads }, call)
      const exists = results.map(result => result.kind === 'range' && result.entries.length > 0)
      const first = keys[exists.indexOf(true)]
      const entry = first === undefined ? null : await this.#db.get(first, call)
      const finished = new Set(keys.filter((key, at) => !exists[at] || (key === first && entry === null)))
      this.#oldest = this.#oldest.filter(key => !finished.has(key))
      if (entry !== null) return entry
    }
  }
}

function firstOf<Item>(items: readonly Item[], matches: (item: Item) => boolean, count: number): Item[] {
  const found: Item[] = []
  for (const item of items) if (matches(item) && found.push(item) === count) break
  return found
}

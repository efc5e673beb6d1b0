import { toKeyString } from '@kvorum/model'
import type { Keyspace } from '../keyspace.js'
import { unlessAborted } from '../linkedSignal.js'
import type { WatchEvent } from '../watch.js'
import { nextChange } from './changes.js'

/** Deletions that are kept for a waiter whose read of the line was under way when they came. Up to twice as many may be. */
const RECENT = 1_024

interface Departure {
  readonly key: string
  readonly revision: number
}

/** What a waiter has read: the keys ahead of it, before the revision `from`. */
export interface Ahead {
  readonly keys: readonly Uint8Array[]
  readonly from: number
}

interface Waiter {
  readonly hear: (departure: Departure) => void
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

const SHARED = new WeakMap<Keyspace, Map<string, Departures>>()

/**
 * Waits until fewer than `places` of the keys are left, or until the line has to be read again for another reason. Any holder may be
 * the next to go, so a waiter has to watch the whole line. Those of one client share that watch, or each would get every event.
 */
export function untilFewer(
  db: Keyspace,
  folder: Uint8Array,
  ahead: Ahead,
  places: number,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted()
  const all = SHARED.get(db) ?? new Map<string, Departures>()
  SHARED.set(db, all)
  const name = toKeyString(folder)
  let shared = all.get(name)
  // Its other waiters keep one that knows too little for this one.
  if (shared === undefined || shared.from > ahead.from) {
    const forget = (): void => void (all.get(name) === shared && all.delete(name))
    all.set(name, (shared = new Departures(db, folder, ahead.from, forget)))
  }
  return shared.untilFewer(ahead, places, signal)
}

/** One watch of the deletions in a folder. It ends with its last waiter. */
class Departures {
  /** It knows all deletions from this revision on. */
  from: number
  readonly #recent: Departure[] = []
  readonly #waiters = new Set<Waiter>()
  readonly #stop = new AbortController()
  readonly #forget: () => void

  constructor(db: Keyspace, folder: Uint8Array, from: number, forget: () => void) {
    this.from = from
    this.#forget = forget
    const tell = (events: readonly WatchEvent[]): boolean => (this.#tell(events), false)
    nextChange(db, { prefix: folder }, from, this.#stop.signal, 'delete', tell).then(
      () => this.#end(({ resolve }) => resolve()),
      (error: unknown) => this.#end(({ reject }) => reject(error)),
    )
  }

  async untilFewer({ keys, from }: Ahead, places: number, signal: AbortSignal): Promise<void> {
    const left = new Set(keys.map(key => toKeyString(key)))
    let waiter!: Waiter
    const fewer = new Promise<void>((resolve, reject) => {
      const hear = ({ key, revision }: Departure): void => {
        if (revision >= from && left.delete(key) && left.size < places) resolve()
      }
      waiter = { hear, resolve, reject }
    })
    this.#waiters.add(waiter)
    for (const departure of this.#recent) waiter.hear(departure)
    try {
      await unlessAborted(fewer, signal)
    } finally {
      this.#waiters.delete(waiter)
      if (this.#waiters.size === 0) this.#end(() => undefined)
    }
  }

  #tell(events: readonly WatchEvent[]): void {
    for (const { entry } of events) {
      const departure = { key: toKeyString(entry.key), revision: entry.modRevision }
      this.#recent.push(departure)
      for (const { hear } of this.#waiters) hear(departure)
    }
    if (this.#recent.length <= 2 * RECENT) return
    this.from = this.#recent.splice(0, this.#recent.length - RECENT).at(-1)!.revision + 1
  }

  #end(tell: (waiter: Waiter) => void): void {
    this.#forget()
    this.#stop.abort()
    for (const waiter of this.#waiters) tell(waiter)
  }
}

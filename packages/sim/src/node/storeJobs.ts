import type { StoreAnswer, StoreNeed } from '@kvorum/model'
import type { Input, Orders } from '@kvorum/node'
import type { MemoryEngine } from '@kvorum/storage'
import type { Random } from '../determinism/random.js'
import type { Micros } from '../determinism/schedule.js'
import type { DiskFaults } from '../plan/swarm.js'
import { withFewRows, withShortPages } from './shortPages.js'

export interface StoreEvents {
  /** Runs it unless the process has ended by then. */
  later(delay: Micros, label: string, run: () => void): void
  put(input: Input): void
  /** How much longer reads have to wait. */
  stalledFor(): Micros
  synced(): void
  /** An error was injected that may end the process. */
  injected(): void
  failed(error: unknown): void
}

/** A view of a node's whole store, for a backup. */
export interface Held extends Pick<Orders['holds'][number], 'revision' | 'shards'> {
  fetch(need: StoreNeed): StoreAnswer
  close(): void
}

/** One life's use of the state store: each answer is an event of its own. */
export class StoreJobs {
  readonly #engine: MemoryEngine
  readonly #random: Random
  readonly #faults: () => DiskFaults
  readonly #events: StoreEvents
  /** The engine's views by the node's. */
  readonly #views = new Map<number, number>()

  constructor(engine: MemoryEngine, random: Random, faults: () => DiskFaults, events: StoreEvents) {
    this.#engine = engine
    this.#random = random
    this.#faults = faults
    this.#events = events
  }

  fetch({ id, need, view }: Orders['fetch'][number]): void {
    let open: number | undefined
    if (view !== null) {
      open = this.#views.get(view)
      if (open === undefined) this.#views.set(view, (open = this.#engine.openView()))
    }
    const whole = this.#engine.fetchSync(need, open)
    const answer = this.#shortened(need, whole)
    const quick = need.scans.length === 0
    const delay = quick ? this.#random.int(1, 100) : this.#random.int(20, 1_000) + this.#slowness()
    this.#events.later(delay + this.#events.stalledFor(), 'fetched', () =>
      this.#events.put({ kind: 'fetched', id, answer }),
    )
  }

  #shortened(need: StoreNeed, answer: StoreAnswer): StoreAnswer {
    const { shortPages, fewRows } = this.#faults()
    if (fewRows === true) return withFewRows(answer, this.#random)
    return shortPages === true ? withShortPages(need, answer, this.#random) : answer
  }

  #slowness(): Micros {
    const { slowScanMax = 0 } = this.#faults()
    return slowScanMax === 0 ? 0 : this.#random.int(0, slowScanMax)
  }

  /** Null: the node could not hold its state. */
  hold({ view, revision, shards }: Orders['holds'][number]): Held | null {
    if (view === null) return null
    const open = this.#engine.openView()
    return {
      revision,
      shards,
      fetch: need => this.#engine.fetchSync(need, open),
      close: () => this.#engine.closeView(open),
    }
  }

  closeView(view: number): void {
    const open = this.#views.get(view)
    if (open === undefined) return
    this.#views.delete(view)
    this.#engine.closeView(open)
  }

  write({ id, writes, sync }: NonNullable<Orders['store']>): void {
    const { syncMean, slowSyncChance, slowSyncMax } = this.#faults()
    let time = this.#random.int(50, 2_000) + 10 * this.#slowness()
    if (sync) time += Math.round(this.#random.exponential(syncMean))
    if (this.#random.chance(slowSyncChance)) time += this.#random.int(0, slowSyncMax)
    this.#events.later(time, 'store', () => {
      const { errorChance } = this.#faults()
      if (this.#random.chance(errorChance)) {
        this.#events.injected()
        this.#engine.failNext(sync && this.#random.chance(0.5) ? 'sync' : 'write')
      }
      try {
        this.#engine.batchSync(writes, { sync })
      } catch (error) {
        this.#events.failed(error)
        return
      }
      if (sync) this.#events.synced()
      this.#events.later(this.#random.int(1, 200), 'stored', () => this.#events.put({ kind: 'stored', id }))
    })
  }
}

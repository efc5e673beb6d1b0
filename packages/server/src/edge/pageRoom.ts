import { performance } from 'node:perf_hooks'
import { LIMITS } from '@kvorum/model'

/** Keeps pages of a large answer until its client has taken them, and can read them again where they are gone. */
export interface PageKeeper {
  /** Since when its client has been waited for, by the process' clock; null while it is not. */
  readonly idleSince: number | null
  /** Forgets its pages and gives their room back. */
  drop(): void
}

export interface PageBounds {
  readonly atOnceMax: number
  readonly bytesMax: number
  readonly idleMs: number
}

const BOUNDS: PageBounds = {
  atOnceMax: LIMITS.answerPagesAtOnceMax,
  bytesMax: LIMITS.answerBytesKeptMax,
  idleMs: LIMITS.answerIdleMs,
}

/** A page that takes longer probably waits for a shard without a leader. It must not hold up the pages of other shards. */
const TURN_MS = 500

/** What all large answers of a server share: turns at reading a page, and the room for pages that wait for clients. */
export class PageRoom {
  readonly #bounds: PageBounds
  readonly #now: () => number
  readonly #waiting: (() => void)[] = []
  readonly #keepers = new Set<PageKeeper>()
  #reading = 0
  #bytes = 0

  constructor(bounds: PageBounds = BOUNDS, now: () => number = () => performance.now()) {
    this.#bounds = bounds
    this.#now = now
  }

  /** Bytes kept for all of them. */
  get bytes(): number {
    return this.#bytes
  }

  now(): number {
    return this.#now()
  }

  async inTurn<Value>(read: () => Promise<Value>): Promise<Value> {
    if (this.#reading < this.#bounds.atOnceMax) this.#reading++
    else await new Promise<void>(resolve => this.#waiting.push(resolve))
    let hasTurn = true
    const passOn = (): void => {
      if (hasTurn) this.#passTurn()
      hasTurn = false
    }
    const timer = setTimeout(passOn, TURN_MS)
    try {
      return await read()
    } finally {
      clearTimeout(timer)
      passOn()
    }
  }

  #passTurn(): void {
    const next = this.#waiting.shift()
    if (next === undefined) this.#reading--
    else next()
  }

  /** False: there is no room for them. */
  keep(keeper: PageKeeper, bytes: number): boolean {
    if (!this.#has(bytes)) this.#makeRoom(bytes)
    if (!this.#has(bytes)) return false
    this.#bytes += bytes
    this.#keepers.add(keeper)
    return true
  }

  giveBack(bytes: number): void {
    this.#bytes -= bytes
  }

  /** It keeps nothing any more. */
  leave(keeper: PageKeeper): void {
    this.#keepers.delete(keeper)
  }

  #has(bytes: number): boolean {
    return this.#bytes + bytes <= this.#bounds.bytesMax
  }

  /** At the cost of those whose clients have stopped reading, the longest idle first. */
  #makeRoom(bytes: number): void {
    const before = this.#now() - this.#bounds.idleMs
    const idle = [...this.#keepers]
      .filter(({ idleSince }) => idleSince !== null && idleSince <= before)
      .sort((a, b) => a.idleSince! - b.idleSince!)
    for (const keeper of idle) {
      if (this.#has(bytes)) return
      keeper.drop()
    }
  }
}

import type { LeaseId } from '@kvorum/model'
import type { Io } from '../io.js'
import { leasesOf, revisionOf } from './cluster.js'
import { compareChanges } from './compare.js'
import { diverged, TryAgain } from './failures.js'
import { History } from './history.js'
import { LeaseCopies } from './leaseCopies.js'
import { leasesBeforeSwitch, type Claim } from './markers.js'
import { isLarge, replay } from './replay.js'
import type { Pair } from './side.js'

/** What a process keeps from one connection to the next. */
export interface Move {
  readonly io: Io
  readonly claim: Claim
  readonly stop: AbortSignal
  /** The clusters are known to be equal at this revision; 0: they have not been compared yet. */
  equalAt: number
}

const WINDOW_MAX = 128
const CHECK_MS = 1000
/** A watch that delivers nothing for this long, although there is more, is given up. */
const STALL_MS = 30_000

/** The current revisions. Throws if the destination is ahead. */
export async function revisionsOf(pair: Pair): Promise<Pair<number>> {
  const destination = await revisionOf(pair.destination)
  const source = await revisionOf(pair.source)
  if (destination > source)
    throw diverged(`it is at revision ${destination}, ahead of the source at ${source}`)
  return { source, destination }
}

/** Copies revisions and leases, for a process that holds the claim. After a failure it must not be used again. */
export class Copier {
  readonly leases: LeaseCopies
  readonly #move: Move
  readonly #pair: Pair
  readonly #history: History
  #window = WINDOW_MAX
  #checkAt = 0
  #progressAt: number
  /** The source is known to have reached this revision. */
  #target = 0

  constructor(move: Move, pair: Pair) {
    this.#move = move
    this.#pair = pair
    this.#history = new History(pair.source, move.equalAt + 1)
    this.#progressAt = move.io.now()
    this.leases = new LeaseCopies(pair)
  }

  /** Copies what has arrived, or waits a moment. Once a second it also checks the destination and copies the leases. */
  async step(): Promise<void> {
    if (this.#move.io.now() >= this.#checkAt) await this.check()
    await this.copy()
  }

  async check(): Promise<void> {
    await this.checkClaim()
    const { source, destination } = await revisionsOf(this.#pair)
    this.#target = source
    if (destination < this.#move.equalAt)
      throw new TryAgain('the destination went back to an earlier revision')
    if (destination > this.#move.equalAt) await this.#verifyUpTo(destination)
    await this.leases.match(await leasesOf(this.#pair.source))
    this.#checkAt = this.#move.io.now() + CHECK_MS
  }

  async checkClaim(): Promise<void> {
    const leases = await leasesBeforeSwitch(this.#pair.destination)
    if (!this.#move.claim.holds(leases)) throw new TryAgain('another process is taking over')
    this.leases.found(leases)
  }

  /** Also works while the source is fenced. */
  async copy(): Promise<void> {
    const changes = await this.#history.peek(this.#window)
    if (changes.length === 0) return this.#advance(0)
    await this.leases.provide(changes.flatMap(({ events }) => events.map(({ kv }) => kv!.lease as LeaseId)))
    const count = await replay(this.#pair.destination, changes)
    // etcd reorders concurrent writes, and all writes behind one that came too early are wasted.
    this.#window = Math.min(WINDOW_MAX, count < changes.length ? count + 1 : this.#window + count)
    this.#advance(count)
    // It may have revoked a lease, and taken long.
    if (isLarge(changes[0]!)) await this.checkClaim()
  }

  /** For revisions that another process wrote, or whose answer was lost. */
  async #verifyUpTo(revision: number): Promise<void> {
    const written = new History(this.#pair.destination, this.#move.equalAt + 1, revision)
    while (this.#move.equalAt < revision) {
      const originals = await this.#history.peek(WINDOW_MAX)
      const copies = await written.peek(originals.length)
      for (const [i, copy] of copies.entries()) compareChanges(originals[i]!, copy)
      written.drop(copies.length)
      this.#advance(copies.length)
    }
  }

  #advance(count: number): void {
    const move = this.#move
    this.#history.drop(count)
    move.equalAt += count
    move.stop.throwIfAborted()
    if (count > 0 || move.equalAt >= this.#target) this.#progressAt = move.io.now()
    else if (move.io.now() - this.#progressAt > STALL_MS)
      throw new TryAgain(`the watch has not delivered revision ${move.equalAt + 1}`)
  }
}

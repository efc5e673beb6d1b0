import { status } from '@grpc/grpc-js'
import { compareBytes, EMPTY } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import type { Clock } from '../clock.js'
import type { Target } from '../endpoint.js'
import type { Endpoints } from '../endpoints.js'
import { KvorumError } from '../error.js'
import { METHODS } from '../method.js'
import type { Ask } from './ask.js'

/** From this key on, and below that of the next, a member leads. */
interface Led {
  readonly start: Uint8Array
  readonly leader: bigint
}

/** The map as it was in a term. */
interface LedIn {
  readonly led: readonly Led[]
  readonly term: number
}

/** What a server said of itself. */
interface Met {
  readonly target: Target
  readonly leader: bigint
  readonly term: number
}

/** So old the map is fetched again in any case. */
const AGE_MAX_MS = 60_000
/** Where it seems to be wrong: after this time, and after twice as much each time that it was right. */
const DOUBT_MS = 250

/**
 * Who leads which keys, as the servers told lately. That is a hint: a server that does not lead passes a write on. Fetched in the
 * background, and only for clients that write.
 */
export class Leaders {
  readonly #endpoints: Endpoints
  readonly #ask: Ask
  readonly #clock: Clock
  /** In the order of keys. */
  #map: readonly Led[] = []
  readonly #members = new WeakMap<Target, bigint>()
  /** So many servers have been asked which member they are, and have not answered yet. */
  #unmet = 0
  #term = 0
  #isDoubted = true
  #fetchedAt = -Infinity
  #pauseMs = DOUBT_MS
  #isFetching = false
  /** The servers are of a release that tells only root. */
  #isSecret = false

  constructor(endpoints: Endpoints, ask: Ask, clock: Clock) {
    this.#endpoints = endpoints
    this.#ask = ask
    this.#clock = clock
  }

  /** Null: it is not known, or not among these. */
  of(key: Uint8Array, among: readonly Target[]): Target | null {
    if (this.#isSecret) return null
    const leader = this.#leaderOf(key)
    const target = leader === 0n ? null : (among.find(each => this.#members.get(each) === leader) ?? null)
    if (target === null && this.#unmet === 0) this.#isDoubted = true
    if (this.#isOld) void this.#fetch()
    return target
  }

  /** A new term suggests a new leader. With several shards it is the meta group's, so their leaders can change unnoticed. */
  heard(term: number): void {
    if (term <= this.#term) return
    this.#term = term
    this.#isDoubted = true
    this.#pauseMs = DOUBT_MS
  }

  get #isOld(): boolean {
    const age = this.#clock.now() - this.#fetchedAt
    return !this.#isFetching && age >= (this.#isDoubted ? this.#pauseMs : AGE_MAX_MS)
  }

  #leaderOf(key: Uint8Array): bigint {
    let [low, high] = [0, this.#map.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compareBytes(this.#map[middle]!.start, key) <= 0) low = middle + 1
      else high = middle
    }
    return this.#map[low - 1]?.leader ?? 0n
  }

  async #fetch(): Promise<void> {
    const wasDoubted = this.#isDoubted
    this.#isFetching = true
    this.#isDoubted = false
    this.#fetchedAt = this.#clock.now()
    const before = this.#map
    try {
      const told = this.#endpoints.all.map(target => this.#meet(target))
      const { led, term } = await this.#mapFrom(await Promise.any(told))
      this.#map = led
      this.#learned(term)
    } catch {
      this.#isDoubted = true
    }
    if (!isSame(before, this.#map)) this.#pauseMs = DOUBT_MS
    else if (wasDoubted) this.#pauseMs = Math.min(2 * this.#pauseMs, AGE_MAX_MS)
    this.#isFetching = false
  }

  /** The map is as new as all that was heard meanwhile. */
  #learned(term: number): void {
    if (term < this.#term) return
    this.#term = term
    this.#isDoubted = false
  }

  /** Which member a server is, and whom it follows; rejects where it follows nobody. */
  async #meet(target: Target): Promise<Met> {
    this.#unmet++
    try {
      const { header, leader } = await this.#ask(target, METHODS.status, {})
      if (header !== null) this.#members.set(target, header.member_id)
      if (leader === 0n) throw new Error('it knows no leader')
      return { target, leader, term: header?.raft_term ?? 0 }
    } finally {
      this.#unmet--
    }
  }

  async #mapFrom({ target, leader, term }: Met): Promise<LedIn> {
    try {
      const { shards } = await this.#ask(target, METHODS.shardList, { leaders_only: true })
      return { led: shards.map(toLed), term }
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error
      // An etcd has one leader for all keys.
      if (error.grpcStatus === status.UNIMPLEMENTED) return { led: [{ start: EMPTY, leader }], term }
      this.#isSecret = error.grpcStatus === status.PERMISSION_DENIED
      throw error
    }
  }
}

const toLed = ({ start, leader_id: leader }: pb.ShardDescription): Led => ({ start, leader })

const isSame = (a: readonly Led[], b: readonly Led[]): boolean =>
  a.length === b.length && a.every(({ leader }, at) => leader === b[at]!.leader)

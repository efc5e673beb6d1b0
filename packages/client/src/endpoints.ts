import { connectivityState } from '@grpc/grpc-js'
import type { CallKind } from './classify.js'
import type { Clock } from './clock.js'
import { parseEndpoint, type Target } from './endpoint.js'
import { closedError, notConnected } from './error.js'
import type { Ask } from './servers/ask.js'
import { firstConnected } from './servers/connecting.js'
import type { Discovery } from './servers/discovery.js'
import { probe } from './servers/probe.js'
import type { Route } from './servers/route.js'
import type { Found } from './servers/srv.js'
import type { Pick } from './servers/strategy.js'

/** Calls that have chosen a server are sent to it within this time. */
const RETIRED_MS = 10_000

const NONE: ReadonlySet<Target> = new Set()

export interface EndpointsOptions {
  readonly connectTimeoutMs: number
  readonly clock: Clock
  /** Of those that are equally good. */
  readonly pick: Pick
  /** Null: the servers stay those that were given. */
  readonly discovery: Discovery | null
  readonly open: (found: Found) => Target
  readonly weigh: (target: Target, found: Found) => void
}

/** The servers of a client. It takes them in turn, or as `pick` says, those first that are connected and well. */
export class Endpoints {
  /** For what the choice itself wants to know; set before the first call. */
  ask: Ask | null = null
  readonly #options: EndpointsOptions
  #all: readonly Target[]
  #turn = 0
  #isClosed = false
  /** Servers that are open but never chosen: those that have been retired, and those that are being tried out. */
  readonly #aside = new Set<Target>()

  constructor(all: readonly Target[], options: EndpointsOptions) {
    this.#all = all
    this.#options = options
  }

  get all(): readonly Target[] {
    return this.#all
  }

  /** There is nothing to choose, now and later. */
  get isOne(): boolean {
    return this.#all.length === 1 && this.#options.discovery === null
  }

  /** A connected server. Rejects (not sent, retryable) when each was tried and none connects. `timeoutMs` is for all together. */
  acquire(timeoutMs = Infinity, route: Route | null = null): Target | Promise<Target> {
    const first = this.#pick(NONE, route)
    return first?.state === connectivityState.READY
      ? this.#take(first, route)
      : this.#connect(first, timeoutMs, route)
  }

  async #connect(first: Target | null, timeoutMs: number, route: Route | null): Promise<Target> {
    const { discovery } = this.#options
    const failures: string[] = []
    const tried = new Set<Target>()
    const nextWaitMs = this.#waitsWithin(timeoutMs)
    let target = await this.#reach(first, nextWaitMs, route, tried, failures)
    if (target === null && discovery !== null && !this.#isClosed) {
      const failure = await discovery.restart(this, nextWaitMs())
      if (failure !== null) failures.push(failure)
      target = await this.#reach(this.#pick(tried, route), nextWaitMs, route, tried, failures)
    }
    if (this.#isClosed) throw closedError()
    if (target === null) throw notConnected(`no server can be reached (${failures.join(', ')})`)
    return this.#take(target, route)
  }

  /** Says how long each of several waits may take. `timeoutMs` counts from the first. */
  #waitsWithin(timeoutMs: number): () => number {
    const { clock, connectTimeoutMs } = this.#options
    let startedAt: number | null = null
    return () => {
      const now = clock.now()
      startedAt ??= now
      return Math.min(Math.max(timeoutMs - (now - startedAt), 0), connectTimeoutMs)
    }
  }

  #take(target: Target, route: Route | null): Target {
    const { discovery } = this.#options
    if (discovery !== null && this.ask !== null) discovery.keep(this, this.ask)
    route?.goesTo(target)
    return target
  }

  /** For as long as a stream is open. Returns the function that stops it; null: there is no discovery. */
  keepFollowing(): (() => void) | null {
    const { discovery } = this.#options
    return discovery === null || this.ask === null ? null : discovery.keepFollowing(this, this.ask)
  }

  /** One that was not tried before, or null. */
  async #reach(
    first: Target | null,
    nextWaitMs: () => number,
    route: Route | null,
    tried: Set<Target>,
    failures: string[],
  ): Promise<Target | null> {
    for (let target = first; target !== null; target = this.#pick(tried, route)) {
      tried.add(target)
      const others = this.#all.filter(
        each => !tried.has(each) && !each.standing.avoided && mayServe(each, route),
      )
      const reached = await firstConnected(target, others, nextWaitMs())
      if (typeof reached !== 'string') return reached
      failures.push(reached)
    }
    return null
  }

  #pick(tried: ReadonlySet<Target>, route: Route | null): Target | null {
    const all = this.#all
    let best = Infinity
    let among: Target[] = []
    for (let at = 0; at < all.length; at++) {
      const each = all[(this.#turn + 1 + at) % all.length]!
      if (tried.has(each)) continue
      // Every state is read, so that every lost connection is set going again.
      const rank = mayServe(each, route) ? this.#rankOf(each) : 5
      if (rank < best) among = []
      best = Math.min(best, rank)
      if (rank === best) among.push(each)
    }
    if (all.length <= 1 || among.length === 0) return among[0] ?? null
    return this.#choose(among, route)
  }

  #choose(among: readonly Target[], route: Route | null): Target {
    if (route === null) return this.#byStrategy(among, 'read')
    const { kind, suits, isUnfit } = route
    const fit = isUnfit === null ? among : among.filter(target => !isUnfit(target))
    const from = fit.length === 0 ? among : fit
    return suits?.(from, kind) ?? this.#byStrategy(from, kind)
  }

  /** Only these calls use up a turn. Otherwise a program that reads and writes alternately would always read from one server. */
  #byStrategy(among: readonly Target[], kind: CallKind): Target {
    // Move past the servers that were skipped, or the one after them would get all their turns.
    this.#turn = this.#all.indexOf(among[0]!)
    return this.#options.pick(among, kind)
  }

  #rankOf(target: Target): number {
    const { state, standing } = target
    switch (state) {
      case connectivityState.READY:
        if (standing.isDue) this.#tryAgain(target)
        return standing.avoided ? 2 : 0
      case connectivityState.IDLE:
      case connectivityState.CONNECTING:
        return standing.avoided ? 3 : 1
      default:
        return 4
    }
  }

  /** A question of our own finds out whether a server can be used again, not somebody's call. */
  #tryAgain(target: Target): void {
    if (this.ask === null || this.#all.length === 1) target.standing.readmit()
    else void probe(target, this.ask).then(isSilent => isSilent && this.#moveWatches(target))
  }

  /**
   * They would otherwise stay until a ping fails. Without progress reports that is the lesser evil: a quiet watch would resume from a
   * revision that may be compacted.
   */
  #moveWatches({ standing }: Target): void {
    const isWell = (each: Target): boolean =>
      each.state === connectivityState.READY && !each.standing.avoided && mayServe(each, null)
    if (!standing.hidesProgress && standing.avoided && this.#all.some(isWell))
      for (const watch of standing.watches) watch.abort()
  }

  /** Goes over to these servers; `isMore`: and keeps the others. Calls that are under way on one that goes are finished. */
  use(found: readonly Found[], isMore = false): void {
    if (this.#isClosed) return
    const before = this.#all
    const after = new Map((isMore ? before : []).map(target => [target.address, target]))
    for (const one of found) {
      const target = after.get(addressOf(one)) ?? this.#known(one) ?? this.#options.open(one)
      this.#options.weigh(target, one)
      if (one.isLearner !== undefined) target.standing.isLearner = one.isLearner
      after.set(target.address, target)
    }
    this.#all = [...after.values()]
    for (const target of before) if (after.get(target.address) !== target) this.#retire(target)
  }

  #retire(target: Target): void {
    this.#aside.add(target)
    // No reason for a process to go on.
    setTimeout(() => this.#drop(target), RETIRED_MS).unref()
  }

  #drop(target: Target): void {
    if (this.#aside.delete(target)) target.close()
  }

  #known(one: Found): Target | undefined {
    return this.#all.find(({ address }) => address === addressOf(one))
  }

  /** Goes over to them as soon as one can be reached; where none can, everything stays. */
  async useReachable(found: readonly Found[]): Promise<void> {
    const isConnected = found.some(one => this.#known(one)?.state === connectivityState.READY)
    if (!isConnected && !(await this.#isReached(found)))
      throw notConnected('none of the addresses in the member list can be reached')
    this.use(found)
  }

  async #isReached(found: readonly Found[]): Promise<boolean> {
    if (this.#isClosed) return false
    const targets = found.map(this.#options.open)
    for (const target of targets) this.#aside.add(target)
    const ready = targets.map(async target => {
      const failure = await target.ready(this.#options.connectTimeoutMs)
      if (failure !== null) throw notConnected(failure)
    })
    const isReached = await Promise.any(ready).then(
      () => true,
      () => false,
    )
    for (const target of targets) this.#drop(target)
    return isReached
  }

  close(): void {
    this.#isClosed = true
    for (const endpoint of [...this.#all, ...this.#aside]) endpoint.close()
    this.#aside.clear()
  }
}

const mayServe = ({ standing }: Target, route: Route | null): boolean =>
  !standing.isLearner || route?.mayBeOld === true

const addressOf = ({ endpoint }: Found): string => parseEndpoint(endpoint).target

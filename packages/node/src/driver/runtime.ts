import {
  IdMap,
  LIMITS,
  refuse,
  type Asker,
  type AuthState,
  type ClientRequest,
  type ClientResult,
  type ClusterId,
  type HeldState,
  type JoinAnswer,
  type JoinRequest,
  type KvNode,
  type Member,
  type Millis,
  type NodeId,
  type NodeStatus,
  type PeerRefusal,
  type RequestId,
  type RequestOptions,
  type ShardPlan,
  type ShardsView,
  type StoreAnswer,
  type StoreNeed,
  type WatchResponse,
  type WatchStream,
} from '@kvorum/model'
import { createNode } from '../create.js'
import { isOnlyLogged } from '../members/identity.js'
import { isSettled, isUnknown, joinAnswer, needsSeat } from '../members/joining.js'
import { readAtOnce } from '../reads/readAtOnce.js'
import { authOf } from '../requests/authChanges.js'
import { shardPlanOf, shardsViewOf } from '../shards/shardsView.js'
import { isLearnerMember, membersOf, metaLeader } from '../state/membership.js'
import type { NodeState } from '../state/state.js'
import type { Input, NodeInitial, NodeOptions, Orders, Parcel, TurnInput } from '../state/types.js'
import { statusOf } from '../status.js'
import { needsTurn } from '../quiet.js'
import { firstTurn, turn } from '../turn.js'
import { Drain, DRAIN_LOOK_MS, DRAIN_MS_MAX } from './drain.js'
import { heldShard, keepReading } from './heldShards.js'
import { Inbox } from './inbox.js'
import { answersOf, joinFetches } from './jointFetch.js'
import type { ClockPort, LogPort, NodeLogger, StorePort, TransportPort } from './ports.js'
import { Rounds } from './rounds.js'
import { addTimes, endTimes, type Reply } from './stageTimes.js'
import { createRepeatFilter, createStrangerLog } from './strangerLog.js'
import { TurnMeter } from './turnMeter.js'
import { TurnPace } from './turnPace.js'
import { Views } from './views.js'

export interface RuntimeOptions {
  readonly node: NodeOptions
  readonly initial: NodeInitial
  readonly log: LogPort
  readonly store: StorePort
  /** Called once the node can take messages; the transport must report to `events`. */
  readonly transport: (events: RuntimeEvents) => Promise<TransportPort>
  readonly clock: ClockPort
  readonly logger: NodeLogger
  /** Called at most once; the owner ends the process or closes the node. */
  readonly fatal: (reason: string) => void
  /** What adds a member with these peer URLs that asks for it itself; absent or null: nothing does. */
  readonly addition?: (peerUrls: readonly string[]) => ClientRequest | null
  /** What removes a dead member to make way for such a one; absent or null: nobody has to go. */
  readonly removal?: (peerUrls: readonly string[]) => ClientRequest | null
}

/** What a transport tells a node; the same shape as peer's events. */
export interface RuntimeEvents {
  onParcels(from: NodeId, parcels: readonly Parcel[]): void
  onUp(peer: NodeId): void
  onDown(peer: NodeId): void
  onDropped(peer: NodeId, parcels: readonly Parcel[]): void
  onRefused(peer: NodeId, reason: PeerRefusal): void
  onStranger(remote: string, problem: string): void
  onJoin(request: JoinRequest): Promise<JoinAnswer>
}

/** Turns in a row without letting the event loop read its sockets. */
const TURNS_IN_A_ROW = 4
/**
 * Sockets can bring more in one round than those turns take. Such a backlog is worked off first, for this long: heartbeats and
 * acknowledgements wait in it, too.
 */
const BACKLOG_MS = 50
/** Reads that are answered between two rounds. A program that embeds the node and reads in a loop must not stop its turns. */
const READS_AT_ONCE_MAX = 256
/** The log is covered after this long without a write. */
const COVER_AFTER_MS = 50

/**
 * Runs one node: gathers what happens into an inbox, takes a turn per round of the event loop, and carries out
 * its orders. Completions come back through the same inbox; nothing else touches the state, except for
 * a read that needs no turn.
 */
export class NodeRuntime implements KvNode {
  readonly cluster: ClusterId
  readonly self: NodeId
  readonly meter = new TurnMeter()
  readonly #options: RuntimeOptions
  readonly #state: NodeState
  readonly #views: Views
  readonly #requests = new IdMap<Asker>()
  readonly #streams = new Map<number, (response: WatchResponse) => void>()
  readonly #holds = new Map<number, (held: HeldState | null) => void>()
  #transport: TransportPort | null = null
  readonly #inbox = new Inbox()
  readonly #pace = new TurnPace()
  #nextRequest = 1
  #nextStream = 1
  #nextHold = 1
  readonly #rounds = new Rounds(() => this.#round())
  /** When the node wants a turn without news. */
  #dueAt: Millis = Infinity
  #timer: NodeJS.Timeout | null = null
  #timerAt: Millis = Infinity
  #coverTimer: NodeJS.Timeout | null = null
  #isWriting = false
  /** The last answers went to several callers, whose next requests will come together. */
  #answeredMany = false
  #readsAtOnce = 0
  #pending = 0
  #closed = false
  #failed = false

  private constructor(options: RuntimeOptions) {
    this.#options = options
    this.cluster = options.node.cluster
    this.self = options.node.self
    this.#state = createNode(options.node, options.initial)
    this.#views = new Views(options.store)
  }

  static async start(options: RuntimeOptions): Promise<NodeRuntime> {
    const runtime = new NodeRuntime(options)
    try {
      runtime.#transport = await options.transport(runtime.#events())
    } catch (error) {
      runtime.meter.close()
      throw error
    }
    runtime.#run(orders => firstTurn(runtime.#state, options.initial.bootstrap, orders))
    return runtime
  }

  request(request: ClientRequest, options: RequestOptions = {}): Promise<ClientResult> {
    const { signal, stages, deferrable = false } = options
    if (signal?.aborted === true) return Promise.resolve(refuse('canceled'))
    const timeoutMs = options.timeoutMs ?? 5_000 + 2 * this.#options.node.electionTimeoutMs
    return new Promise(resolve => {
      const abort = (): void => this.giveUp(id)
      const answered: Asker['answered'] = (result, times) => {
        signal?.removeEventListener('abort', abort)
        if (stages !== undefined && times !== null) addTimes(stages, times)
        resolve(result)
      }
      const id = this.ask(request, timeoutMs, { askedAt: 0, deferrable, answered })
      signal?.addEventListener('abort', abort, { once: true })
    })
  }

  ask(request: ClientRequest, timeoutMs: Millis, asker: Asker): RequestId {
    const id = this.#nextRequest++
    const known = this.#closed || this.#failed ? refuse('stopped') : this.#readAtOnce(request)
    if (known !== null) {
      queueMicrotask(() => asker.answered(known, null))
      return id
    }
    asker.askedAt = this.#options.clock.monotonic()
    this.#requests.set(id, asker)
    const { deferrable = false } = asker
    this.#put({ kind: 'request', id, request, deadline: asker.askedAt + timeoutMs, deferrable })
    return id
  }

  #readAtOnce(request: ClientRequest): ClientResult | null {
    if (this.#readsAtOnce === READS_AT_ONCE_MAX) return null
    try {
      const result = readAtOnce(this.#state, request)
      if (result !== null) this.#readsAtOnce++
      return result
    } catch (error) {
      this.#failInternally(error)
      return refuse('stopped')
    }
  }

  giveUp(id: RequestId): void {
    this.#put({ kind: 'cancel', id })
  }

  openWatch(receive: (response: WatchResponse) => void): WatchStream {
    const stream = this.#nextStream++
    this.#streams.set(stream, receive)
    this.#put({ kind: 'watchOpen', stream })
    return {
      send: request => this.#put({ kind: 'watch', stream, request }),
      consumed: bytes => this.#put({ kind: 'watchConsumed', stream, bytes }),
      close: () => {
        if (this.#streams.delete(stream)) this.#put({ kind: 'watchClose', stream })
      },
    }
  }

  status(): NodeStatus {
    const status = statusOf(this.#state, node => this.#transport?.queuedBytes(node as NodeId) ?? 0)
    const counters = { ...status.counters, ...this.meter.counts() }
    return { ...status, counters, diskBytes: this.#options.store.diskBytes() }
  }

  members(): readonly Member[] {
    return membersOf(this.#state)
  }

  shards(): ShardsView | null {
    return shardsViewOf(this.#state)
  }

  shardPlan(): ShardPlan | null {
    return shardPlanOf(this.#state, this.#options.clock.monotonic())
  }

  leaderNode(): NodeId | 0n {
    return metaLeader(this.#state) ?? 0n
  }

  isLearner(): boolean {
    return isLearnerMember(this.#state)
  }

  holdState(): Promise<HeldState | null> {
    if (this.#closed || this.#failed) return Promise.resolve(null)
    const id = this.#nextHold++
    return new Promise(resolve => {
      this.#holds.set(id, resolve)
      this.#put({ kind: 'holdState', id })
    })
  }

  auth(): AuthState | null {
    return authOf(this.#state)
  }

  /** Gives leaderships away, answers what is open, then closes. */
  async stop(): Promise<void> {
    if (this.#closed) return
    this.#put({ kind: 'drain' })
    const { clock } = this.#options
    const drain = new Drain(this.#state, clock.monotonic())
    const hasWork = (): boolean => this.#requests.size > 0 || this.#inbox.length > 0
    while (!this.#failed && !drain.isOver(clock.monotonic(), hasWork())) {
      await new Promise(resolve => setTimeout(resolve, DRAIN_LOOK_MS))
    }
    this.#closed = true
    this.#disarm()
    if (this.#requests.size > 0) {
      this.#options.logger.warn(
        { requests: this.#requests.size },
        'Stopped with requests in progress. Their clients are told that the outcome is unknown',
      )
    }
    this.#refuseRequests()
    this.#refuseHolds()
    await this.#transport?.close()
    // A store that waits for room on a full disk may do so for ever.
    const settledBy = this.#options.clock.monotonic() + DRAIN_MS_MAX
    while (this.#pending > 0 && this.#options.clock.monotonic() < settledBy) {
      await new Promise(resolve => setTimeout(resolve, 1))
    }
    if (this.#pending > 0) {
      this.#options.logger.warn(
        { operations: this.#pending },
        'Stopped before all disk operations finished. The next start recovers from the log',
      )
    }
    if (!this.#failed) await this.#options.log.cover().catch(() => undefined)
    await this.#options.log.close()
    await this.#options.store.close()
    this.meter.close()
  }

  #events(): RuntimeEvents {
    const isDue = createRepeatFilter(() => this.#options.clock.monotonic())
    return {
      onParcels: (from, parcels) => this.#put({ kind: 'parcels', from, parcels }),
      onUp: node => this.#put({ kind: 'peerUp', node }),
      onDown: node => this.#put({ kind: 'peerDown', node }),
      // Reported from within a turn's orders: it must not change the inbox's round.
      onDropped: (node, parcels) => this.#put({ kind: 'dropped', node, parcels }),
      onRefused: (node, reason) => {
        // The node only logs these refusals, which come at every attempt to connect.
        if (isOnlyLogged(reason) && !isDue(`${node} ${reason}`)) return
        this.#put({ kind: 'peerRefused', node, reason })
      },
      onJoin: request => this.#join(request),
      onStranger: createStrangerLog(this.#options.logger, () => this.#options.clock.monotonic()),
    }
  }

  /** As the meta group decided it: whoever asks is told what no later answer will contradict. */
  async #join(request: JoinRequest): Promise<JoinAnswer> {
    if (isSettled(this.#state, request)) return joinAnswer(this.#state, request)
    const fresh = await this.request({ kind: 'barrier' })
    if (!fresh.ok) return { kind: 'later' }
    const { addition, removal, logger } = this.#options
    const removing =
      request.adds === true && needsSeat(this.#state, request) ? removal?.(request.peerUrls) : null
    if (removing) {
      if (!(await this.request(removing)).ok) return { kind: 'later' }
      logger.warn(
        { peerUrls: request.peerUrls },
        'Removed a dead member to make way for a new one (--auto-replace)',
      )
      return this.#join(request)
    }
    const adding =
      request.adds === true && isUnknown(this.#state, request) ? addition?.(request.peerUrls) : null
    if (!adding) return joinAnswer(this.#state, request)
    const { peerUrls, incarnation, level } = request
    const added = await this.request(adding)
    // Where another change of the members is under way, it asks again.
    if (!added.ok) return { kind: 'later' }
    logger.info({ peerUrls }, 'A member added itself to the cluster (--auto-join)')
    return this.#join({ peerUrls, incarnation, level })
  }

  #put(input: Input): void {
    if (this.#closed || this.#failed) return
    const isAlone = this.#inbox.length === 0 && !this.#rounds.isPlanned
    this.#inbox.put(input)
    if (isAlone && !needsTurn(this.#state, input)) return
    const isLight = !this.#answeredMany && this.#requests.size + this.#state.calls.ofPeers <= 1
    if (isLight) this.#rounds.soon()
    else this.#rounds.afterSockets()
  }

  #round(): void {
    const { clock } = this.#options
    const until = clock.monotonic() + BACKLOG_MS
    this.#readsAtOnce = 0
    for (let i = 0; i < TURNS_IN_A_ROW || (this.#inbox.isLong && clock.monotonic() < until); i++) {
      const again = this.#run(input => turn(this.#state, input))
      if (this.#closed || this.#failed) return
      if (this.#inbox.length === 0) {
        if (again) break
        return
      }
    }
    this.#rounds.afterSockets()
  }

  /** One turn and its orders; whether it wants another at once. */
  #run(take: (input: TurnInput) => Orders): boolean {
    const { clock } = this.#options
    const bounds = this.#pace.bounds()
    const inputs = this.#inbox.take(bounds.inputs)
    try {
      const input = {
        now: clock.monotonic(),
        wall: clock.wall(),
        inputs,
        applyBytes: bounds.applyBytes,
        isBehind: this.#isBehind(),
      }
      const { value: orders, microseconds } = this.meter.measure(() => take(input))
      this.#pace.took(microseconds, orders.again || this.#inbox.length > 0)
      this.#carryOut(orders)
      return orders.again
    } catch (error) {
      this.#failInternally(error)
      return false
    }
  }

  #isBehind(): boolean {
    // The queues matter only to reads of the store.
    if (this.#state.tasks.size === 0) return this.#inbox.isLong
    for (const peer of this.#state.peers.keys())
      if ((this.#transport?.queuedBytes(peer) ?? 0) >= LIMITS.crowdedBytes) return true
    return this.#inbox.isLong
  }

  #carryOut(orders: Orders): void {
    for (const note of orders.notes) this.#options.logger[note.level]({ ...note.facts }, note.text)
    if (orders.fatal !== null) {
      for (const { to, parcels } of orders.send) this.#transport?.send(to, parcels)
      this.#fail(orders.fatal)
      return
    }
    for (const { to, parcels } of orders.send) this.#transport?.send(to, parcels)
    if (orders.peers !== null) this.#transport?.setPeers(orders.peers.peers, orders.peers.removed)
    if (orders.persist !== null) this.#persist(orders.persist, orders.sendWhenDurable)
    if (orders.askRoom)
      this.#await(this.#options.log.hasRoom(), enough => this.#put({ kind: 'diskRoom', enough }))
    if (orders.fetch.length > 0) this.#fetchAll(orders.fetch)
    for (const view of orders.closeViews) this.#views.close(view)
    for (const held of orders.holds) this.#hold(held)
    if (orders.store !== null) this.#store(orders.store)
    for (const read of orders.readLog) this.#readLog(read)
    if (orders.purgeLog) this.#await(this.#options.log.purge(), () => undefined)
    if (orders.replies.length > 0) this.#answeredMany = orders.replies.length > 1
    for (const reply of orders.replies) this.#reply(reply)
    for (const { stream, response } of orders.watch) this.#streams.get(stream)?.(response)
    this.#wakeAt(orders.wakeAt)
  }

  #persist(order: NonNullable<Orders['persist']>, then: Orders['sendWhenDurable']): void {
    this.#isWriting = true
    const begun = this.#options.clock.monotonic()
    this.#await(this.#options.log.append(order), result => {
      this.#isWriting = false
      if (result === 'durable' && !this.#closed && !this.#failed)
        for (const { to, parcels } of then) this.#transport?.send(to, parcels)
      const tookMs = this.#options.clock.monotonic() - begun
      this.#put(result === 'durable' ? { kind: 'persisted', tookMs } : { kind: 'persistRefused' })
      if (this.#coverTimer === null) this.#coverTimer = setTimeout(() => this.#cover(), COVER_AFTER_MS)
      else this.#coverTimer.refresh()
    })
  }

  /** The log has been idle for a while, or is being written at this moment and will be idle later. */
  #cover(): void {
    this.#coverTimer = null
    if (!this.#isWriting) this.#await(this.#options.log.cover(), () => undefined)
  }

  #fetchAll(fetches: Orders['fetch']): void {
    const { joint, alone } = joinFetches(fetches)
    if (joint !== null)
      this.#await(this.#views.fetch(joint.need, null), answer => {
        for (const input of answersOf(joint, answer)) this.#put(input)
      })
    for (const fetch of alone) this.#fetch(fetch)
  }

  #fetch({ id, need, view }: Orders['fetch'][number]): void {
    const now = this.#views.fetchNow(need, view)
    if (now !== null) this.#put({ kind: 'fetched', id, answer: now })
    else this.#await(this.#views.fetch(need, view), answer => this.#put({ kind: 'fetched', id, answer }))
  }

  #hold({ id, view, revision, shards }: Orders['holds'][number]): void {
    const resolve = this.#holds.get(id)
    this.#holds.delete(id)
    if (view === null) {
      resolve?.(null)
      return
    }
    this.#views.open(view)
    let closed = false
    const fetch = async (need: StoreNeed): Promise<StoreAnswer> => {
      if (closed) throw new Error('the view has been closed')
      return this.#views.fetch(need, view)
    }
    const request = (asked: ClientRequest): Promise<ClientResult> => this.request(asked)
    const parts = shards?.map(shard => heldShard(shard, fetch, request))
    const stopReading = shards === null ? null : keepReading(shards, request)
    resolve?.({
      revision,
      ...(parts === undefined ? {} : { shards: parts }),
      fetch,
      close: () => {
        closed = true
        stopReading?.()
        this.#views.close(view)
      },
    })
  }

  #refuseRequests(): void {
    const askers = this.#requests.entries().map(([, asker]) => asker)
    this.#requests.clear()
    for (const asker of askers) asker.answered(refuse('stopped', { outcome: 'unknown' }), null)
  }

  #refuseHolds(): void {
    for (const resolve of this.#holds.values()) resolve(null)
    this.#holds.clear()
  }

  #store({ id, writes, ...options }: NonNullable<Orders['store']>): void {
    this.#await(this.#options.store.batch(writes, options), () => this.#put({ kind: 'stored', id }))
  }

  #readLog({ group, from, to, bytesMax }: Orders['readLog'][number]): void {
    this.#await(this.#options.log.read(group, from, to, bytesMax), read => {
      if ('damaged' in read) this.#put({ kind: 'logDamaged', group, problem: read.damaged })
      else this.#put({ kind: 'logRead', group, entries: read })
    })
  }

  #reply({ id, result, times, arrived }: Reply): void {
    const asker = this.#requests.get(id)
    if (asker === undefined) return
    this.#requests.delete(id)
    endTimes(times, asker.askedAt, arrived, this.#options.clock.monotonic())
    asker.answered(result, times)
  }

  /** A failing disk is fatal: after a failed sync nobody knows what it holds. */
  #await<Value>(work: Promise<Value>, done: (value: Value) => void): void {
    this.#pending++
    work.then(
      value => {
        this.#pending--
        done(value)
      },
      (error: unknown) => {
        this.#pending--
        if (!this.#closed) this.#fail(`The disk failed: ${(error as Error).message}`)
      },
    )
  }

  #wakeAt(at: Millis): void {
    this.#dueAt = at
    if (this.#timer !== null && this.#timerAt <= at) return
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#arm()
  }

  /** What a timer was set for is often put off before it ends: then there is nothing to do yet. */
  #arm(): void {
    this.#timer = null
    if (this.#dueAt === Infinity) return
    this.#timerAt = this.#dueAt
    const delay = Math.max(0, Math.min(MAX_DELAY_MS, this.#dueAt - this.#options.clock.monotonic()))
    this.#timer = setTimeout(() => {
      if (this.#dueAt > this.#options.clock.monotonic()) this.#arm()
      else {
        this.#timer = null
        this.#rounds.afterSockets()
      }
    }, Math.ceil(delay))
  }

  #disarm(): void {
    if (this.#timer !== null) clearTimeout(this.#timer)
    if (this.#coverTimer !== null) clearTimeout(this.#coverTimer)
    this.#rounds.cancel()
  }

  #failInternally(error: unknown): void {
    this.#fail(`Internal error, please report it: ${(error as Error).stack ?? String(error)}`)
  }

  #fail(reason: string): void {
    if (this.#failed || this.#closed) return
    this.#failed = true
    this.#disarm()
    this.#refuseRequests()
    this.#refuseHolds()
    this.#options.fatal(reason)
  }
}

/** Longer sleeps wrap around in timers; the node wakes and sleeps again. */
const MAX_DELAY_MS = 60_000

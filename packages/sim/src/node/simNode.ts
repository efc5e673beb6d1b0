import { type ClientRequest, type GroupId, type NodeId, type WatchRequest } from '@kvorum/model'
import {
  createNode,
  Drain,
  DRAIN_LOOK_MS,
  firstTurn,
  needsTurn,
  LOST_ENTRIES,
  REFUSAL_SENTENCES,
  statusOf,
  turn,
  type Input,
  type NodeState,
  type Note,
  type Orders,
  type PersistOrder,
  type TurnInput,
} from '@kvorum/node'
import type { Parcel } from '@kvorum/peer'
import { levelIn, MemoryDisk, MemoryEngine } from '@kvorum/storage'
import type { NodeView } from '../cluster/observer.js'
import { NodeClock } from '../determinism/clock.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND, type Micros, type Timer } from '../determinism/schedule.js'
import { Failure } from '../invariants/failure.js'
import type { Station } from '../network/partition.js'
import { Callers } from './callers.js'
import { DiskQueue } from './diskQueue.js'
import { foundOn } from './foundState.js'
import type { LogJobs } from './logJobs.js'
import { nodeOf, nodeOptions, type Answered, type NodeConfig, type StreamListener } from './nodeConfig.js'
import { groupsThatFailClosed, lastOf } from './place.js'
import { Recoveries } from './recoveries.js'
import { Start, type Beginning } from './start.js'
import { storedState, type StoredState } from './storedState.js'
import { Stragglers } from './stragglers.js'
import { StoreJobs, type Held } from './storeJobs.js'
import { SimTransport } from './transport.js'
import type { World } from './world.js'

const NOTES_MAX = 40
const COVER_AFTER: Micros = 50 * MILLISECOND

export interface FlippedRow {
  readonly key: Uint8Array
  readonly before: Uint8Array
  readonly after: Uint8Array
}

/**
 * One machine: a disk, a state store and a clock that survive, and the process that comes and goes on them. All
 * orders of the node are carried out as events of the schedule, as the production driver does with promises.
 */
export class SimNode {
  readonly config: NodeConfig
  readonly id: NodeId
  readonly clock: NodeClock
  disk = new MemoryDisk()
  engine = new MemoryEngine()
  readonly random: Random
  readonly world: World
  status: 'down' | 'recovering' | 'up' | 'failed' = 'down'
  state: NodeState | null = null
  life = 0
  paused = false
  /** Until then its state store answers no reads. */
  storeStalledUntil: Micros = 0
  /** Picks the parcels of this node that never arrive. */
  loses: ((parcel: Parcel) => boolean) | null = null
  /** Of this life: an error was injected that may end it. */
  errorInjected = false
  /** Damage done to durable data by the simulator, ever. */
  damaged = false
  /** Rows of its state store were damaged since it ran last, and ever. */
  rotten = false
  everRotten = false
  /** Rows in which the simulator has flipped a bit. */
  readonly flippedRows: FlippedRow[] = []
  /** Its directory was lost, ever: the others may refuse it for good. */
  wiped = false
  /** Groups that recovery found damaged in this life. */
  corruptGroups: readonly GroupId[] = []
  readonly notes: string[] = []
  #view: NodeView | null = null
  #jobs: LogJobs | null = null
  #store: StoreJobs | null = null
  #queue: DiskQueue | null = null
  #transport: SimTransport | null = null
  #inbox: Input[] = []
  #round: Timer | null = null
  #wake: Timer | null = null
  #wakeAt = Infinity
  #cover: Timer | null = null
  #busyUntil: Micros = 0
  readonly #callers = new Callers()
  readonly #recoveries = new Recoveries()

  constructor(config: NodeConfig, world: World, random: Random) {
    this.config = config
    this.world = world
    this.random = random
    this.id = nodeOf(config.station)
    this.clock = new NodeClock(() => world.schedule.now, 1_700_000_000_000)
  }

  get station(): Station {
    return this.config.station
  }

  get idle(): boolean {
    return this.#inbox.length === 0 && (this.#queue?.idle ?? true)
  }

  /** As a readiness check would find it. */
  get isReady(): boolean {
    return this.state !== null && statusOf(this.state, () => 0).ready
  }

  /** The process begins: reads its disks, counts its start, and runs. */
  start(): void {
    if (this.status !== 'down') return
    this.status = 'recovering'
    this.life++
    this.errorInjected = false
    this.paused = false
    const queue = new DiskQueue(this.disk, this.world.schedule, this.random, () => this.world.diskFaults, {
      failed: error => this.#diskFailed(error),
      injected: () => {
        this.errorInjected = true
      },
    })
    this.#queue = queue
    new Start(this, queue, this.#recoveries, {
      begun: beginning => this.#run(beginning),
      turnedAway: reason => this.#note('error', `turned away: ${reason}`),
      ended: status => this.#end(status),
    }).read()
  }

  #run({ recovered, identity, bootstrap, jobs }: Beginning): void {
    const { config, world } = this
    const known = recovered.kind === 'recovered' ? recovered : null
    const groups = known?.groups ?? []
    this.#jobs = jobs
    this.corruptGroups = known === null ? [] : groupsThatFailClosed(known, config.bootstrap.shards)
    const found = foundOn(
      {
        station: this.station,
        life: this.life,
        damaged: this.damaged,
        rotten: this.rotten,
        jobs,
        observer: world.observer,
        stored: this.storedStates(),
      },
      identity,
      known?.admitted ?? false,
      groups,
    )
    this.rotten = false
    const state = createNode(nodeOptions(config, this.random.uint32(), world.addresses), {
      now: this.clock.monotonic(),
      identity,
      admitted: known?.admitted ?? false,
      level: levelIn(jobs.log),
      peers: known?.peers ?? [],
      groups: groups.map(group => ({
        ...group,
        entries: lastOf(group.entries, config.recoveredEntriesMax),
      })),
      groupsInDoubt: known?.groupsInDoubt ?? false,
      bootstrap,
    })
    this.state = state
    this.status = 'up'
    this.#view = world.observer.begin(found, state)
    this.#store = this.#openStore()
    this.#transport = new SimTransport(world, config, this.random, {
      parcels: this.#receiver(),
      up: node => this.put({ kind: 'peerUp', node }),
      down: node => this.put({ kind: 'peerDown', node }),
      dropped: (node, parcels) => this.put({ kind: 'dropped', node, parcels }),
      refused: (node, reason) => this.put({ kind: 'peerRefused', node, reason }),
    })
    const others = bootstrap.nodes.filter(({ id }) => id !== this.id)
    this.#transport.start(others.map(({ id, peerUrls }) => ({ node: id, urls: peerUrls, alsoAt: [] })))
    this.#turn(input => firstTurn(state, bootstrap, input), [])
    if (this.status === 'up') world.started(this)
  }

  /** For the messages to this life of the process. */
  #receiver(): (from: NodeId, parcels: readonly Parcel[]) => void {
    const { life, world, config } = this
    const faults = config.stragglers
    if (faults === undefined) return (from, parcels) => this.put({ kind: 'parcels', from, parcels })
    const stragglers = new Stragglers(world.schedule, this.random, faults, (from, parcel) => {
      if (this.life === life) this.put({ kind: 'parcels', from, parcels: [parcel] })
    })
    return (from, all) => {
      const parcels = world.schedule.now < faults.until ? stragglers.sift(from, all) : all
      this.put({ kind: 'parcels', from, parcels })
    }
  }

  /** What the state store holds, by its rows. */
  storedStates(): Map<GroupId, StoredState> {
    const groups = this.world.observer.truths.ever
    return new Map(groups.map(({ group, range }) => [group, storedState(this.engine, group, range)]))
  }

  /** Power loss takes what was not synced; without it the process ends and the machine goes on. */
  crash(powerLoss: boolean): void {
    if (this.status === 'down' || this.status === 'failed') return
    this.#stop('down', powerLoss ? 'silent' : 'reset')
    const chance = (): number => this.random.float()
    this.#recoveries.ended(powerLoss)
    if (powerLoss) {
      this.disk.crash(chance)
      this.engine.crash(chance)
    } else {
      this.disk.kill()
      this.engine.kill()
      // What the kernel holds of the state store reaches its disk before the machine could lose power.
      this.engine.batchSync([], { sync: true })
    }
  }

  /** The process is asked to end: it hands over what it leads and answers what is open. */
  shutDown(ended: () => void): void {
    const drain = new Drain(this.state!, this.clock.monotonic())
    const look = (): void => {
      if (!drain.isOver(this.clock.monotonic(), this.#callers.awaitAnswers || this.#inbox.length > 0))
        return this.#later(DRAIN_LOOK_MS * MILLISECOND, 'drain', look)
      this.crash(false)
      ended()
    }
    this.put({ kind: 'drain' })
    look()
  }

  /** Its own decision, or the end of what it can do. */
  #end(status: 'down' | 'failed'): void {
    this.#stop(status, 'reset')
    this.#recoveries.ended(false)
    this.disk.kill()
    this.engine.kill()
    this.engine.batchSync([], { sync: true })
    this.world.ended(this)
  }

  #stop(status: 'down' | 'failed', how: 'reset' | 'silent'): void {
    this.status = status
    this.#queue?.close()
    for (const timer of [this.#round, this.#wake, this.#cover]) {
      if (timer !== null) this.world.schedule.cancel(timer)
    }
    this.#round = this.#wake = this.#cover = null
    this.#wakeAt = Infinity
    this.#transport?.close(how)
    this.#transport = null
    if (this.#view !== null) this.world.observer.ended(this.#view)
    this.#view = null
    this.state = null
    this.#jobs = null
    this.#inbox = []
    this.#callers.loseAll()
  }

  /** All that its disks held is gone; whoever runs it does not notice, and starts it as ever. */
  wipe(): void {
    this.disk = new MemoryDisk()
    this.engine = new MemoryEngine()
    this.#recoveries.wiped()
    this.world.observer.wiped(this.id)
    this.wiped = true
  }

  /** The machine is switched off, and nobody restarts it. */
  scrap(): void {
    this.crash(false)
    this.status = 'failed'
  }

  /** Its process ended for good, and somebody starts it all the same. */
  revive(): void {
    if (this.status !== 'failed') return
    this.status = 'down'
    this.start()
  }

  pause(): void {
    this.paused = true
  }

  /** Timers run before sockets are read, as in an event loop that was stopped inside a callback. */
  resume(): void {
    if (!this.paused) return
    this.paused = false
    if (this.state === null) return
    if (this.random.chance(0.5))
      this.world.observer.resumed(this.state, this.clock.monotonic(), this.#inbox, () => this.#takeTurn([]))
    if (this.status === 'up') this.#plan(1)
  }

  resetConnections(): void {
    this.#transport?.reset()
  }

  /** Null: nobody listens. The answer comes inside a later event. */
  request(request: ClientRequest, timeoutMs: number, answered: Answered): number | null {
    if (this.status !== 'up') return null
    const id = this.#callers.request(answered)
    this.put({ kind: 'request', id, request, deadline: this.clock.monotonic() + timeoutMs, deferrable: true })
    return id
  }

  /** `told` gets null if the state cannot be held, or the process ends first. */
  holdState(told: (held: Held | null) => void): void {
    if (this.status === 'up') this.put({ kind: 'holdState', id: this.#callers.hold(told) })
    else told(null)
  }

  forget(id: number): void {
    this.#callers.forget(id)
  }

  openStream(listener: StreamListener): number | null {
    if (this.status !== 'up') return null
    const stream = this.#callers.openStream(listener)
    this.put({ kind: 'watchOpen', stream })
    return stream
  }

  sendWatch(stream: number, request: WatchRequest): void {
    this.put({ kind: 'watch', stream, request })
  }

  consumed(stream: number, bytes: number): void {
    if (this.#callers.hasStream(stream)) this.put({ kind: 'watchConsumed', stream, bytes })
  }

  closeStream(stream: number): void {
    if (this.#callers.closeStream(stream)) this.put({ kind: 'watchClose', stream })
  }

  put(input: Input): void {
    if (this.status !== 'up') return
    const isAlone = this.#inbox.length === 0 && this.#round === null
    this.#inbox.push(input)
    if (isAlone && !needsTurn(this.state!, input)) return
    this.#plan(this.random.int(1, 40))
  }

  #plan(delay: Micros): void {
    if (this.#round !== null || this.paused) return
    const { schedule } = this.world
    const at = Math.max(schedule.now + delay, this.#busyUntil)
    this.#round = schedule.at(at, 'turn', () => {
      this.#round = null
      if (this.paused) return
      const inputs = this.#inbox
      this.#inbox = []
      this.#takeTurn(inputs)
    })
  }

  #takeTurn(inputs: readonly Input[]): void {
    const state = this.state!
    this.#turn(input => turn(state, input), inputs)
  }

  #turn(take: (input: TurnInput) => Orders, inputs: readonly Input[]): void {
    const { schedule, observer } = this.world
    const state = this.state!
    const view = this.#view!
    const orders = take({ now: this.clock.monotonic(), wall: this.clock.wall(), inputs })
    this.#busyUntil = schedule.now + 10 + 2 * inputs.length
    const { slowTurnMax = 0 } = this.config
    if (slowTurnMax > 0) this.#busyUntil += this.random.int(0, slowTurnMax)
    for (const note of orders.notes) {
      this.world.noted(note)
      this.#note(note.level, `${note.text} ${JSON.stringify(note.facts)}`)
    }
    observer.afterTurn(view, state, orders)
    this.#carryOut(orders)
  }

  #carryOut(orders: Orders): void {
    for (const { to, parcels } of orders.send) this.#send(to, parcels as Parcel[])
    if (orders.fatal === null && orders.peers !== null)
      this.#transport!.setPeers(orders.peers.peers, orders.peers.removed)
    if (orders.fatal !== null) {
      this.#fatal(orders.fatal)
      return
    }
    if (orders.persist !== null) this.#persist(orders.persist, orders.sendWhenDurable)
    if (orders.askRoom)
      this.#queue!.add(() => this.#jobs!.hasRoom(enough => this.put({ kind: 'diskRoom', enough })))
    for (const fetch of orders.fetch) this.#store!.fetch(fetch)
    for (const view of orders.closeViews) this.#store!.closeView(view)
    for (const hold of orders.holds) this.#callers.held(hold.id, this.#store!.hold(hold))
    if (orders.store !== null) this.#store!.write(orders.store)
    for (const read of orders.readLog) this.#readLog(read)
    if (orders.purgeLog) this.#queue!.add(() => this.#jobs!.purge())
    for (const { id, result } of orders.replies) this.#callers.reply(id, result)
    for (const { stream, response } of orders.watch) this.#callers.receive(stream, response)
    if (this.status !== 'up') return
    if (orders.again || this.#inbox.length > 0) this.#plan(orders.again ? this.random.int(1, 20) : 5)
    this.#wakeUp(orders.wakeAt)
  }

  #send(to: NodeId, parcels: Parcel[]): void {
    const { loses } = this
    const kept = loses === null ? parcels : parcels.filter(parcel => !loses(parcel))
    if (kept.length > 0) this.#transport!.send(to, kept)
  }

  #persist(order: PersistOrder, then: Orders['sendWhenDurable']): void {
    const { schedule, observer } = this.world
    const view = this.#view!
    if (this.#cover !== null) schedule.cancel(this.#cover)
    this.#cover = null
    const queue = this.#queue!
    const jobs = this.#jobs!
    const begun = schedule.now
    queue.add(() =>
      jobs.append(order, written => {
        if (written && queue.durable) observer.persisted(view, order)
        if (written) for (const { to, parcels } of then) this.#transport?.send(to, parcels as Parcel[])
        const tookMs = (schedule.now - begun) / MILLISECOND
        this.put(written ? { kind: 'persisted', tookMs } : { kind: 'persistRefused' })
        this.#cover ??= schedule.after(COVER_AFTER, 'cover', () => {
          this.#cover = null
          queue.add(() => jobs.cover())
        })
      }),
    )
  }

  #openStore(): StoreJobs {
    const { world } = this
    return new StoreJobs(this.engine, this.random, () => world.diskFaults, {
      later: (delay, label, run) => this.#later(delay, label, run),
      put: input => this.put(input),
      stalledFor: () => Math.max(0, this.storeStalledUntil - world.schedule.now),
      synced: () => world.observer.storeSynced(this.#view!, this.storedStates()),
      injected: () => {
        this.errorInjected = true
      },
      failed: error => this.#diskFailed(error),
    })
  }

  #readLog({ group, from, to, bytesMax }: Orders['readLog'][number]): void {
    this.#later(this.random.int(20, 2_000), 'logRead', () => {
      const read = this.#jobs!.read(group, from, to, bytesMax)
      if (!read.ok) this.put({ kind: 'logDamaged', group, problem: read.damage })
      else this.put({ kind: 'logRead', group, entries: read.entries })
    })
  }

  #later(delay: Micros, label: string, run: () => void): void {
    const { life } = this
    this.world.schedule.after(delay, label, () => {
      if (this.life === life && this.status === 'up') run()
    })
  }

  #wakeUp(at: number): void {
    const { schedule } = this.world
    if (this.#wake !== null && at === this.#wakeAt) return
    if (this.#wake !== null) schedule.cancel(this.#wake)
    this.#wake = null
    this.#wakeAt = at
    if (at === Infinity) return
    const local = Math.max(0, at - this.clock.monotonic())
    const delay = Math.min(60 * SECOND, Math.max(1, this.clock.trueDelay(local)))
    this.#wake = schedule.after(delay, 'wake', () => {
      this.#wake = null
      this.#wakeAt = Infinity
      this.#plan(1)
    })
  }

  #diskFailed(error: unknown): void {
    if (!this.errorInjected && !this.damaged) throw error
    this.#note('error', `the disk failed: ${String(error)}`)
    this.#end('down')
  }

  #fatal(reason: string): void {
    this.#note('error', `fatal: ${reason}`)
    const told =
      (reason === REFUSAL_SENTENCES.removedMember && this.world.observer.members.isRemoved(this.id)) ||
      (reason === REFUSAL_SENTENCES.otherDirectory && this.wiped)
    // No fault takes acknowledged entries away unnoticed, so this would be a false alarm.
    if (reason === LOST_ENTRIES || (!this.damaged && !this.errorInjected && !told))
      throw new Failure('fatal', { node: this.station, reason })
    if (reason === REFUSAL_SENTENCES.removedMember) this.world.observer.dismissed(this.id)
    this.#end('failed')
  }

  #note(level: Note['level'], text: string): void {
    const at = (this.world.schedule.now / SECOND).toFixed(6)
    this.notes.push(`${at} n${this.station} ${level} ${text}`)
    if (this.notes.length > NOTES_MAX) this.notes.shift()
  }
}

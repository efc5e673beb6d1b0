import { watchResponseBytes, type WatchCreate, type WatchResponse } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import { WatchValidator } from '../invariants/watches.js'
import type { SimNode } from '../node/simNode.js'
import type { Area } from '../plan/plan.js'
import { drawWatch } from './drawWatch.js'
import { SharedStream } from './sharedStream.js'
import { watchAs } from './userEdge.js'
import { pickNode } from './fillingNodes.js'

/** Clients that watch: from now or from the past, resuming at another node when a stream is lost. */
export class Watchers {
  readonly all: readonly (Watching | SharedStream)[]

  constructor(cluster: Cluster) {
    const { watchers, kinds, sharedStreams = 0 } = cluster.plan.swarm.workload
    const count = kinds.includes('watches') ? Math.max(1, watchers) : Math.min(1, watchers)
    const single = Array.from(
      { length: count },
      (_, i) => new Watching(cluster, cluster.random.stream(`watcher ${i}`), `watch ${i}`),
    )
    const shared = Array.from(
      { length: sharedStreams },
      (_, i) => new SharedStream(cluster, cluster.random.stream(`stream ${i}`), `stream ${i}`),
    )
    this.all = [...single, ...shared]
  }

  start(): void {
    for (const one of this.all) one.start()
  }

  /**
   * A bound on catching up speaks of the nodes: slow clients take what they are sent at once from here on, and nobody
   * stays with a machine that is no member any more and cannot find anybody who would tell it.
   */
  hurry(isLost: (node: SimNode) => boolean): void {
    for (const one of this.all) one.hurry(isLost)
  }
}

/** One watch of one client, on a stream of its own. */
export class Watching {
  readonly group: Area
  readonly #cluster: Cluster
  readonly #random: Random
  readonly #name: string
  #create: WatchCreate
  #validator: WatchValidator
  #node: SimNode | null = null
  #stream: number | null = null
  /** Counts streams, so that late answers of an old one are not taken for the present one's. */
  #attempt = 0
  #restarts = 0
  #slow: boolean
  #isLost: (node: SimNode) => boolean = () => false
  /** The last progress that the server announced to this stream. */
  progress = 0

  constructor(cluster: Cluster, random: Random, name: string) {
    this.#cluster = cluster
    this.#random = random
    this.#name = name
    this.#slow = cluster.plan.slowWatchers
    this.group = random.pick(cluster.areas)
    this.#create = this.#draw(0)
    this.#validator = this.#judge()
  }

  start(): void {
    this.#cluster.schedule.after(this.#random.int(0, 5 * SECOND), 'watcher', () => this.#open())
  }

  get created(): boolean {
    return this.#stream !== null
  }

  /** A watch that starts in the future gets no progress, and has nothing to catch up on. */
  hasReached(revision: number): boolean {
    return this.progress >= revision || this.#validator.resumeFrom > revision + 1
  }

  askProgress(): void {
    if (this.#node !== null && this.#stream !== null) this.#node.sendWatch(this.#stream, { kind: 'progress' })
  }

  finish(): void {
    this.#validator.finish()
  }

  hurry(isLost: (node: SimNode) => boolean): void {
    this.#slow = false
    this.#isLost = isLost
    if (this.#node !== null && this.#stream !== null && isLost(this.#node)) this.#drop()
  }

  #judge(): WatchValidator {
    const truth = this.#cluster.truthOf(this.group)
    const name = `${this.#name}.${this.#restarts}`
    return new WatchValidator(truth, this.#create, name, this.#cluster.plan.swarm.cluster.oracle)
  }

  #draw(startRevision: number): WatchCreate {
    return drawWatch(this.#cluster, this.#random, this.group, startRevision)
  }

  #open(): void {
    const node = pickNode(this.#cluster, this.#random)
    const attempt = ++this.#attempt
    if (this.#isLost(node)) {
      this.#retry()
      return
    }
    const stream = node.openStream({
      receive: response => this.#later(attempt, () => this.#receive(response)),
      lost: () => this.#later(attempt, () => this.#lost()),
    })
    if (stream === null) {
      this.#retry()
      return
    }
    this.#node = node
    this.#stream = stream
    this.progress = 0
    node.sendWatch(stream, {
      kind: 'create',
      create: watchAs(node, this.#validator.resumed),
    })
  }

  /** In order: delays only grow while something is on its way. */
  #later(attempt: number, run: () => void): void {
    const { schedule } = this.#cluster
    this.#arrival = Math.max(schedule.now + this.#random.int(50, 1_000), this.#arrival + 1)
    schedule.at(this.#arrival, 'watched', () => {
      if (attempt === this.#attempt) run()
    })
  }

  #arrival = 0

  #receive(response: WatchResponse): void {
    this.#consume(response)
    if (response.kind === 'progress') this.progress = response.header.revision
    if (response.watchId === -1 && response.kind === 'progress') {
      this.#validator.observeStreamProgress(response.header.revision)
      return
    }
    // Of the node's answers `fragment` says that the edge may split them; here they arrive whole.
    this.#validator.observe(response.kind === 'events' ? { ...response, fragment: false } : response)
    if (response.kind === 'refused') this.#drop()
    else if (response.kind === 'canceled') {
      // What is gone is gone: a new watch begins at the first revision that is left.
      this.#restarts++
      this.#create = this.#draw(Math.max(response.compactRevision, this.#create.startRevision, 1))
      this.#validator = this.#judge()
      this.#reopen()
    } else if (this.#random.chance(0.002)) this.#drop()
  }

  #consume(response: WatchResponse): void {
    const { schedule } = this.#cluster
    const node = this.#node!
    const stream = this.#stream!
    const bytes = watchResponseBytes(response)
    const delay = this.#slow ? this.#random.int(0, 500 * MILLISECOND) : this.#random.int(0, MILLISECOND)
    const { life } = node
    schedule.after(delay, 'consumed', () => {
      if (node.life === life) node.consumed(stream, bytes)
    })
  }

  #lost(): void {
    this.#stream = null
    this.#validator.resume()
    this.#retry()
  }

  /** The client leaves the stream by itself and goes on elsewhere. */
  #drop(): void {
    this.#validator.resume()
    this.#reopen()
  }

  #reopen(): void {
    if (this.#stream !== null) this.#node?.closeStream(this.#stream)
    this.#stream = null
    this.#attempt++
    this.#retry()
  }

  #retry(): void {
    const attempt = ++this.#attempt
    this.#cluster.schedule.after(this.#random.int(10, 500) * MILLISECOND, 'watcher', () => {
      if (attempt === this.#attempt) this.#open()
    })
  }
}

import { watchResponseBytes, type Revision, type WatchResponse } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND, type Micros } from '../determinism/schedule.js'
import { WatchValidator } from '../invariants/watches.js'
import { StreamValidator } from '../invariants/watchStream.js'
import type { SimNode } from '../node/simNode.js'
import type { Area } from '../plan/plan.js'
import { drawWatch } from './drawWatch.js'
import { watchAs } from './userEdge.js'
import { pickNode } from './fillingNodes.js'

interface Connection {
  readonly node: SimNode
  readonly id: number
}

const WATCHES_MAX = 5

/**
 * A client that watches as Kubernetes does: its watches share one stream, come and go, and it keeps asking for their progress.
 * It neither repeats a progress request nor leaves a stream that owes a response, so a lost one fails the run.
 */
export class SharedStream {
  readonly group: Area
  readonly #cluster: Cluster
  readonly #random: Random
  readonly #name: string
  readonly #pauseMax: Micros
  #validator: StreamValidator
  #connection: Connection | null = null
  #phase: 'busy' | 'catchingUp' | 'finished' = 'busy'
  #isLost: (node: SimNode) => boolean = () => false
  #watches = 0
  #arrival: Micros = 0

  constructor(cluster: Cluster, random: Random, name: string) {
    this.#cluster = cluster
    this.#random = random
    this.#name = name
    this.#pauseMax = random.pick([20, 100, 500]) * MILLISECOND
    this.#validator = new StreamValidator(name)
    this.group = cluster.areas[0]!
  }

  start(): void {
    const pause = this.#phase === 'busy' ? this.#random.int(1, this.#pauseMax) : SECOND
    this.#cluster.schedule.after(pause, 'sharedStream', () => {
      if (this.#phase === 'finished') return
      this.#step()
      this.start()
    })
  }

  get created(): boolean {
    return this.#connection !== null && !this.#validator.isCreating
  }

  hasReached(revision: Revision): boolean {
    const { progress, progressRequest, open } = this.#validator
    return (
      progressRequest !== 'owed' && (progress >= revision || open.every(one => one.resumeFrom > revision))
    )
  }

  askProgress(): void {
    if (this.#connection === null || this.#validator.progressRequest !== 'none') return
    const { node, id } = this.#connection
    this.#validator.askProgress(node.state?.seen.told ?? 0)
    node.sendWatch(id, { kind: 'progress' })
  }

  hurry(isLost: (node: SimNode) => boolean): void {
    this.#phase = 'catchingUp'
    this.#isLost = isLost
  }

  finish(): void {
    this.#phase = 'finished'
    for (const watch of this.#validator.open) watch.finish()
  }

  #step(): void {
    const connection = this.#connection
    if (connection === null) this.#connect(pickNode(this.#cluster, this.#random))
    else if (this.#isLost(connection.node) || this.#movesOn()) {
      connection.node.closeStream(connection.id)
      this.#connection = null
    } else if (this.#phase === 'busy') this.#act(connection)
  }

  #movesOn(): boolean {
    const { progressRequest } = this.#validator
    if (progressRequest === 'mayBeIgnored') return this.#random.chance(this.#phase === 'busy' ? 0.05 : 1)
    return progressRequest === 'none' && this.#phase === 'busy' && this.#random.chance(0.01)
  }

  #act(connection: Connection): void {
    const { ids, open } = this.#validator
    if (this.#random.chance(0.2) && open.length < WATCHES_MAX) this.#create(connection, this.#newWatch())
    if (this.#random.chance(0.1) && ids.length > 0)
      connection.node.sendWatch(connection.id, { kind: 'cancel', watchId: this.#random.pick(ids) })
    if (this.#random.chance(0.5)) this.askProgress()
  }

  #newWatch(): WatchValidator {
    const random = this.#random
    const { oracle } = this.#cluster.plan.swarm.cluster
    const area = oracle ? random.pick(this.#cluster.areas) : this.group
    const truth = this.#cluster.truthOf(area)
    const start = random.chance(0.5) ? 0 : Math.max(1, truth.revision + 1 - random.int(0, 30))
    const request = drawWatch(this.#cluster, random, area, start)
    return new WatchValidator(truth, request, `${this.#name}.${this.#watches++}`, oracle)
  }

  #create({ node, id }: Connection, watch: WatchValidator): void {
    this.#validator.create(watch, node.state?.seen.told ?? 0)
    node.sendWatch(id, { kind: 'create', create: watchAs(node, watch.resumed) })
  }

  #connect(node: SimNode): void {
    const id = node.openStream({
      receive: response => this.#later(connection, () => this.#receive(connection, response)),
      lost: () => this.#later(connection, () => (this.#connection = null)),
    })
    if (id === null) return
    const connection: Connection = { node, id }
    const { open } = this.#validator
    this.#connection = connection
    this.#validator = new StreamValidator(this.#name)
    for (const watch of open) {
      watch.resume()
      this.#create(connection, watch)
    }
    this.askProgress()
  }

  /** Keeps the order of the responses, and drops those of a stream that the client has left. */
  #later(connection: Connection, run: () => void): void {
    const { schedule } = this.#cluster
    this.#arrival = Math.max(schedule.now + this.#random.int(50, 1_000), this.#arrival + 1)
    schedule.at(this.#arrival, 'watched', () => {
      if (connection === this.#connection) run()
    })
  }

  #receive({ node, id }: Connection, response: WatchResponse): void {
    const { schedule, plan, coverage } = this.#cluster
    const { life } = node
    const delayMax = plan.slowWatchers && this.#phase === 'busy' ? 200 * MILLISECOND : MILLISECOND
    schedule.after(this.#random.int(0, delayMax), 'consumed', () => {
      if (node.life === life) node.consumed(id, watchResponseBytes(response))
    })
    this.#validator.observe(response)
    if (response.kind === 'progress' && response.watchId === -1 && this.#validator.ids.length > 1)
      coverage.mark('progress of several watches')
  }
}

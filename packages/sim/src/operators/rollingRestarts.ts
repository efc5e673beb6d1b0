import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND, type Micros } from '../determinism/schedule.js'
import type { SimNode } from '../node/simNode.js'
import { get, toClientRequest } from '../workloads/requests.js'

const HEALTH_READ = toClientRequest({ kind: 'read', op: get('health'), serializable: false })
const LOOK: Micros = 10 * MILLISECOND
/** A server answers its clients for a moment after it has sent them elsewhere. */
const GRACE: Micros = 5 * MILLISECOND

/** Stops and starts one member after another, as a supervisor does that only waits for each to be ready again. */
export class RollingRestarts {
  readonly #cluster: Cluster
  readonly #random: Random
  /** The member that clients have been sent away from, until it is ready again. */
  away: SimNode | null = null
  #stopped = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#random = cluster.random.stream('rollingRestarts')
  }

  start(): void {
    if (this.#cluster.plan.swarm.cluster.restartsInTurn === true) this.#after(SECOND, () => this.#next())
  }

  /** Finishes the restart that is under way. */
  stop(): void {
    const { schedule } = this.#cluster
    this.#stopped = true
    schedule.runWhile(() => this.away !== null, schedule.now + 20 * SECOND)
  }

  #next(): void {
    if (this.#stopped) return
    const node = this.#random.pick(this.#cluster.nodes)
    this.away = node
    this.#cluster.faults.mark('stop')
    this.#after(GRACE, () => node.shutDown(() => this.#startAgain(node)))
  }

  #startAgain(node: SimNode): void {
    this.#after(this.#random.int(1, this.#random.pick([50 * MILLISECOND, SECOND])), () => {
      node.start()
      this.#awaitReady(node)
    })
  }

  #awaitReady(node: SimNode): void {
    const again = (): void => this.#after(LOOK, () => this.#awaitReady(node))
    if (!node.isReady) return again()
    node.request(HEALTH_READ, 1_000, result => (result !== 'lost' && result.ok ? this.#rest() : again()))
  }

  #rest(): void {
    this.away = null
    this.#cluster.coverage.mark('rolling restart')
    this.#after(this.#random.int(1, this.#random.pick([LOOK, SECOND / 2])), () => this.#next())
  }

  #after(time: Micros, act: () => void): void {
    this.#cluster.schedule.after(time, 'rollingRestart', act)
  }
}

import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND, type Micros } from '../determinism/schedule.js'
import { check } from '../invariants/violation.js'
import type { SimNode } from '../node/simNode.js'

/** I70: half of the election timeout that these runs have. */
const ELECTED_WITHIN: Micros = 500 * MILLISECOND
/** After a restart. By then the member is connected again, and has caught up. */
const REST_MIN: Micros = 2 * SECOND

/** Kills one leader after another while nothing else is wrong, and checks how soon its groups have new ones. */
export class Failovers {
  readonly #cluster: Cluster
  readonly #random: Random
  #stopped = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#random = cluster.random.stream('failovers')
  }

  start(): void {
    if (this.#cluster.plan.swarm.cluster.failsOver === true) this.#killAfterRest()
  }

  stop(): void {
    this.#stopped = true
  }

  #killAfterRest(): void {
    this.#after(REST_MIN + this.#random.int(0, SECOND), () => {
      const leader = this.#cluster.leaderOf(this.#random.pick(this.#cluster.plan.groups))
      if (leader === undefined) return this.#killAfterRest()
      this.#cluster.faults.mark('kill')
      leader.crash(false)
      this.#after(ELECTED_WITHIN, () => this.#demandLeaders(leader))
    })
  }

  #demandLeaders(killed: SimNode): void {
    const { plan, coverage } = this.#cluster
    const group = plan.groups.find(id => this.#cluster.leaderOf(id) === undefined)
    check(group === undefined, 'I70', () => ({ group: group!, killed: killed.station }))
    coverage.mark('failover')
    killed.start()
    this.#killAfterRest()
  }

  #after(time: Micros, act: () => void): void {
    this.#cluster.schedule.after(time, 'failover', () => {
      if (!this.#stopped) act()
    })
  }
}

import { META_GROUP } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import { nodeOf } from '../node/nodeConfig.js'
import { Client } from '../workloads/client.js'

/** Asks any node to hand the leadership of any group to any member, as an operator or the balancer may. */
export class LeaderMover {
  readonly #cluster: Cluster
  #stopped = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  start(): void {
    const { plan, random } = this.#cluster
    const { moveLeaderEvery = 0 } = plan.swarm.cluster
    if (moveLeaderEvery > 0)
      this.#next(new Client(this.#cluster, random.stream('leader mover')), moveLeaderEvery)
  }

  stop(): void {
    this.#stopped = true
  }

  #next(client: Client, every: number): void {
    const { schedule, observer, nodes, faults } = this.#cluster
    const { random } = client
    schedule.after(random.exponential(every), 'moveLeader', () => {
      if (this.#stopped) return
      const group = random.pick([META_GROUP, ...observer.truths.shards.map(shard => shard.group)])
      client.ask({ kind: 'moveLeader', group, to: nodeOf(random.pick(nodes).station) }, outcome => {
        if (outcome.kind === 'ok') faults.mark('leader moved')
        this.#next(client, every)
      })
    })
  }
}

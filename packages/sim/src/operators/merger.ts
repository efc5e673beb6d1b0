import { compareBytes } from '@kvorum/model'
import { encodeMetaCommand } from '@kvorum/placement'
import type { Cluster } from '../cluster/cluster.js'
import { Client } from '../workloads/client.js'

/** Merges any two neighbours, at any time, asking any node. */
export class Merger {
  readonly #cluster: Cluster
  #stopped = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  start(): void {
    const { plan, random } = this.#cluster
    const { mergeEvery } = plan.swarm.cluster
    if (mergeEvery !== undefined) this.#next(new Client(this.#cluster, random.stream('merger')), mergeEvery)
  }

  stop(): void {
    this.#stopped = true
    const { observer, faults } = this.#cluster
    for (const { isAbsorbed } of observer.truths.ever) if (isAbsorbed) faults.mark('merge')
  }

  #next(client: Client, every: number): void {
    const { schedule, observer, coverage } = this.#cluster
    schedule.after(client.random.exponential(every), 'merge', () => {
      if (this.#stopped) return
      this.#next(client, every)
      const shards = observer.truths.shards.toSorted((a, b) => compareBytes(a.range!.start, b.range!.start))
      if (shards.length < 2) return
      const at = client.random.int(1, shards.length - 1)
      const command = encodeMetaCommand({
        kind: 'mergeShards',
        groups: [shards[at - 1]!.group, shards[at]!.group],
      })
      client.ask({ kind: 'meta', command }, outcome => {
        coverage.mark(`merge ${outcome.kind === 'fail' ? outcome.code : outcome.kind}`)
      })
    })
  }
}

import { compareBytes, rangesOverlap, type KeyRange } from '@kvorum/model'
import { encodeMetaCommand } from '@kvorum/placement'
import type { Cluster } from '../cluster/cluster.js'
import { MILLISECOND } from '../determinism/schedule.js'
import { Client } from '../workloads/client.js'

/** For one write. Merges go one at a time, so many are refused. */
const TRIES_MAX = 20
const TRY_EVERY = 100 * MILLISECOND

/** Merges any two neighbours, at any time, asking any node; and the shards of a write that is about to be sent again. */
export class Merger {
  readonly #cluster: Cluster
  #stopped = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  start(): void {
    const { plan, random } = this.#cluster
    const { mergeEvery } = plan.swarm.cluster
    if (mergeEvery === undefined) return
    const client = new Client(this.#cluster, random.stream('merger'))
    this.#cluster.beforeResend = (keys, send) => this.#bringTogether(client, keys, TRIES_MAX, send)
    this.#next(client, mergeEvery)
  }

  stop(): void {
    this.#stopped = true
    const { observer, faults } = this.#cluster
    for (const { isAbsorbed } of observer.truths.ever) if (isAbsorbed) faults.mark('merge')
  }

  mergeIntoFirst(client: Client): void {
    if (this.#shards().length >= 2) this.#mergeWithLeft(client, 1)
  }

  #next(client: Client, every: number): void {
    this.#cluster.schedule.after(client.random.exponential(every), 'merge', () => {
      if (this.#stopped) return
      this.#next(client, every)
      const shards = this.#shards()
      if (shards.length >= 2) this.#mergeWithLeft(client, client.random.int(1, shards.length - 1))
    })
  }

  /** Not into the home, which has the answer itself. */
  #bringTogether(client: Client, keys: readonly KeyRange[], tries: number, done: () => void): void {
    const touched = this.#shards().flatMap(({ range }, at) =>
      keys.some(key => rangesOverlap(key, range!)) ? [at] : [],
    )
    const [first = 0] = touched
    if (this.#stopped || tries === 0 || first === 0 || touched.length === 1) return done()
    this.#mergeWithLeft(client, first + 1)
    this.#cluster.schedule.after(TRY_EVERY, 'merge', () => this.#bringTogether(client, keys, tries - 1, done))
  }

  #mergeWithLeft(client: Client, at: number): void {
    const shards = this.#shards()
    const command = encodeMetaCommand({
      kind: 'mergeShards',
      groups: [shards[at - 1]!.group, shards[at]!.group],
    })
    client.ask({ kind: 'meta', command }, outcome => {
      this.#cluster.coverage.mark(`merge ${outcome.kind === 'fail' ? outcome.code : outcome.kind}`)
    })
  }

  #shards(): Cluster['observer']['truths']['shards'] {
    return this.#cluster.observer.truths.shards.toSorted((a, b) =>
      compareBytes(a.range!.start, b.range!.start),
    )
  }
}

import { META_GROUP } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND, type Micros } from '../determinism/schedule.js'
import type { SimNode } from '../node/simNode.js'
import { Client } from '../workloads/client.js'
import type { Splitter } from './splitter.js'

/** Long enough for the others to purge their logs. */
const AWAY = 3 * SECOND
const PATIENCE = 2 * SECOND
const LOOK_EVERY = MILLISECOND

/**
 * Makes a member finish the split of a shard that it has no data of, once in a run:
 *
 *     it stays away until it needs a snapshot -> it restarts during the snapshot -> a split begins
 *       -> it is made the leader of the meta group, before that split is finished
 *
 * Its requests for the snapshot are lost until the faults end.
 */
export class Handover {
  readonly #cluster: Cluster
  readonly #splitter: Splitter
  readonly #random: Random
  #stopped = false

  constructor(cluster: Cluster, splitter: Splitter) {
    this.#cluster = cluster
    this.#splitter = splitter
    this.#random = cluster.random.stream('handover')
  }

  start(): void {
    if (this.#cluster.plan.swarm.cluster.handsOver !== true) return
    const node = this.#random.pick(this.#cluster.nodes)
    node.loses = parcel => parcel.kind === 'snapshotPull' && parcel.group !== META_GROUP
    const restartAgain = (): void => this.#restart(node, 1, () => this.#splitAndHandOver(node))
    this.#restart(node, AWAY, () => this.#pause(restartAgain))
  }

  stop(): void {
    this.#stopped = true
    for (const node of this.#cluster.nodes) node.loses = null
  }

  #splitAndHandOver(node: SimNode): void {
    const { nodes, coverage } = this.#cluster
    this.#splitter.split(() => undefined, this.#newClient('split'))
    this.#when(
      () => nodes.some(hasSentSplit),
      () =>
        this.#newClient('move').ask({ kind: 'moveLeader', to: node.id, group: META_GROUP }, outcome =>
          coverage.mark(`handover ${outcome.kind}`),
        ),
    )
  }

  /** `then` runs when the member begins to install a snapshot. */
  #restart(node: SimNode, away: Micros, then: () => void): void {
    this.#cluster.faults.mark('kill')
    node.crash(false)
    this.#after(away, () => {
      node.start()
      this.#when(() => beginsSnapshot(node), then)
    })
  }

  #after(time: Micros, act: () => void): void {
    this.#cluster.schedule.after(time, 'handover', () => {
      if (!this.#stopped) act()
    })
  }

  #pause(then: () => void): void {
    this.#after(this.#random.int(SECOND / 2, SECOND), then)
  }

  /** Goes on anyway when its patience is used up. */
  #when(holds: () => boolean, then: () => void, left: Micros = PATIENCE): void {
    if (left <= 0 || holds()) then()
    else this.#after(LOOK_EVERY, () => this.#when(holds, then, left - LOOK_EVERY))
  }

  /** Asks the leader of the meta group, if there is one. */
  #newClient(label: string): Client {
    const leader = this.#cluster.leaderOf(META_GROUP)
    const asked = leader === undefined ? this.#cluster.nodes : [leader]
    return new Client(this.#cluster, this.#random.stream(label), asked)
  }
}

const hasSentSplit = ({ state }: SimNode): boolean =>
  [...(state?.operating.values() ?? [])].some(({ call }) => call !== null)

const beginsSnapshot = ({ state }: SimNode): boolean =>
  [...(state?.groups.values() ?? [])].some(({ id, installing }) => id !== META_GROUP && installing !== null)

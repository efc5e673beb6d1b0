import type { GroupId } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND, type Micros } from '../determinism/schedule.js'
import type { SimNode } from '../node/simNode.js'
import { watchRanges } from './rangeChanges.js'

/** Well below the delay of a link, so that the followers have not heard of the commit yet. */
const LOOK_EVERY = MILLISECOND / 2
const WAITS_FOR_CHANGE = 2 * SECOND

/**
 * One member is down while a shard is split or merged. It comes back just as another goes down, which has helped to commit that
 * change and has not applied it. So neither of them has the new shard, and the second one holds its second copy.
 */
export class ShiftChange {
  readonly #cluster: Cluster
  readonly #random: Random
  #stopped = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#random = cluster.random.stream('shift change')
  }

  start(): void {
    if (this.#cluster.plan.swarm.faults.shiftChanges === true) this.#within(SECOND, () => this.#begin())
  }

  /** Whoever is down is started with all others, when the faults end. */
  stop(): void {
    this.#stopped = true
  }

  #begin(): void {
    const first = this.#stopOne(this.#cluster.nodes)
    this.#within(SECOND, () => this.#awaitChange(first))
  }

  #awaitChange(first: SimNode | null): void {
    const { schedule } = this.#cluster
    const changedShard = watchRanges(this.#cluster)
    const until = schedule.now + WAITS_FOR_CHANGE
    const look = (): void => {
      const group = changedShard()
      if (group === undefined && schedule.now < until) this.#after(LOOK_EVERY, look)
      else this.#swap(first, group)
    }
    look()
  }

  #swap(first: SimNode | null, group: GroupId | undefined): void {
    const second = group === undefined ? null : this.#stopOne(this.#followersOf(group))
    if (second !== null) this.#cluster.coverage.mark('shift change')
    first?.start()
    this.#within(3 * SECOND, () => {
      second?.start()
      this.#within(2 * SECOND, () => this.#begin())
    })
  }

  #followersOf(group: GroupId): SimNode[] {
    return this.#cluster.nodes.filter(({ state }) => state?.groups.get(group)?.raft?.role === 'follower')
  }

  #stopOne(nodes: readonly SimNode[]): SimNode | null {
    const running = nodes.filter(({ status }) => status === 'up')
    if (running.length === 0) return null
    const node = this.#random.pick(running)
    node.crash(false)
    this.#cluster.faults.mark('kill')
    return node
  }

  #within(time: Micros, act: () => void): void {
    this.#after(this.#random.int(time / 10, time), act)
  }

  #after(time: Micros, act: () => void): void {
    this.#cluster.schedule.after(time, 'shift change', () => {
      if (!this.#stopped) act()
    })
  }
}

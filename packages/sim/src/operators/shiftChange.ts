import type { GroupId } from '@kvorum/model'
import type { Raft } from '@kvorum/raft'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND, type Micros } from '../determinism/schedule.js'
import type { SimNode } from '../node/simNode.js'
import { watchRanges } from './rangeChanges.js'

/** Well below the delay of a link, so that the followers have not heard of the commit yet. */
const LOOK_EVERY = MILLISECOND / 2
const WAITS_FOR_CHANGE = 2 * SECOND
const STAYS_DOWN_MAX = 5 * SECOND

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
    const changedShard = watchRanges(this.#cluster)
    this.#once(
      () => changedShard() !== undefined,
      WAITS_FOR_CHANGE,
      () => this.#swap(first, changedShard()),
    )
  }

  #swap(first: SimNode | null, group: GroupId | undefined): void {
    const second = group === undefined ? null : this.#stopOne(this.#followersOf(group))
    if (second !== null) this.#cluster.coverage.mark('shift change')
    first?.start()
    const finish = (): void => {
      second?.start()
      this.#within(2 * SECOND, () => this.#begin())
    }
    const isLate = this.#cluster.plan.swarm.faults.returnsLate === true
    if (isLate && group !== undefined && second !== null) this.#onceLeftBehind(second, group, finish)
    else this.#within(3 * SECOND, finish)
  }

  /** At the first moment when the member that has just stopped would give up its rows, for a snapshot or because the shard has moved. */
  #onceLeftBehind({ id }: SimNode, group: GroupId, act: () => void): void {
    const logs = (): Raft[] =>
      this.#cluster.nodes.flatMap(({ state }) => state?.groups.get(group)?.raft ?? [])
    const end = Math.max(0, ...logs().map(({ lastIndex }) => lastIndex))
    const hasLeft = ({ role, base, config }: Raft): boolean =>
      role === 'leader' && (base.index > end || config.replicas.every(({ node }) => node !== id))
    this.#once(() => logs().some(hasLeft), STAYS_DOWN_MAX, act)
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

  /** Acts when the condition holds, or when the time is up. */
  #once(holds: () => boolean, time: Micros, act: () => void): void {
    const { schedule } = this.#cluster
    const until = schedule.now + time
    const look = (): void => {
      if (!holds() && schedule.now < until) this.#after(LOOK_EVERY, look)
      else act()
    }
    look()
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

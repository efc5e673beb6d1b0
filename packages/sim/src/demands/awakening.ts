import { META_GROUP, type GroupId } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import { MILLISECOND, type Micros } from '../determinism/schedule.js'
import { check } from '../invariants/violation.js'

/** I55: where all members start at once, the shards have their leaders this soon behind the meta group. */
const BEHIND_META_MAX: Micros = 300 * MILLISECOND
const LOOK_EVERY = 10 * MILLISECOND

/** Looks who leads from now on, until every group has a leader; `over` ends it before that. */
export function awaken(cluster: Cluster, over: () => boolean): void {
  const { schedule, plan, coverage } = cluster
  const leads = (group: GroupId): boolean => cluster.leaderOf(group) !== undefined
  let metaSince: Micros | null = null
  const look = (): void => {
    if (over()) return
    if (metaSince === null && leads(META_GROUP)) metaSince = schedule.now
    const without = plan.groups.find(group => !leads(group))
    if (without === undefined) {
      coverage.mark('awake')
      return
    }
    const behind = metaSince === null ? 0 : schedule.now - metaSince
    check(behind <= BEHIND_META_MAX, 'I55', () => ({ group: without, milliseconds: behind / MILLISECOND }))
    schedule.after(LOOK_EVERY, 'awakening', look)
  }
  look()
}

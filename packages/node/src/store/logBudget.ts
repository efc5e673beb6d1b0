import type { Index, Millis } from '@kvorum/model'
import type { Group, NodeState, Turn } from '../state/state.js'
import { estimateBytes } from './logBytes.js'
import { purgeableForSnapshots } from './purge.js'

/**
 * Every replica keeps a tail of applied entries for slow followers. With many shards these tails would add up to gigabytes, on disk
 * and for every start to read. So together they have a budget, and the longest are cut first.
 */
interface Tail {
  readonly group: Group
  /** The entries behind `from`, up to `to`, could be purged. */
  readonly from: Index
  readonly to: Index
  readonly weight: number
}

const EVERY_MS: Millis = 1_000
/** A start takes longer for many small entries than for a few large ones of the same bytes. */
const ENTRY_WEIGHT = 128
/** A cut takes a sync of the state store, so it makes room for a while. */
const SHARE_AFTER_CUT = 3 / 4

/** Part of the duties. */
export function keepLogBudget({ state, now }: Turn): void {
  const { flushing, groups, options } = state
  if (now < flushing.budgetDue) return
  flushing.budgetDue = now + EVERY_MS
  const budget = options.limits.keptLogBytesMax
  const tails = [...groups.values()].flatMap(group => tailOf(state, group) ?? [])
  if (tails.reduce((sum, { weight }) => sum + weight, 0) <= budget) return
  const weightMax = fairShare(
    tails.map(({ weight }) => weight),
    budget * SHARE_AFTER_CUT,
  )
  for (const { group, from, to, weight } of tails) {
    if (weight <= weightMax) continue
    group.logBytes.cutAt = to - Math.floor(((to - from) * weightMax) / weight)
    // A synced batch purges the logs of the groups that it names.
    flushing.dirty.add(group)
    flushing.wantSync = true
  }
}

function tailOf(state: NodeState, group: Group): Tail | null {
  const { raft, machine, quarantined, logBytes } = group
  if (raft === null || machine.installing || quarantined !== null) return null
  const from = raft.base.index
  const to = Math.min(raft.applied, purgeableForSnapshots(state, group))
  if (to <= from) return null
  const weight = estimateBytes(logBytes, from, to, raft.stable) + (to - from) * ENTRY_WEIGHT
  return { group, from, to, weight }
}

/** The most that each may keep so that all together keep `total`. What the small ones do not need goes to the others. */
export function fairShare(weights: readonly number[], total: number): number {
  let left = total
  for (const [at, weight] of weights.toSorted((a, b) => a - b).entries()) {
    const share = left / (weights.length - at)
    if (weight > share) return share
    left -= weight
  }
  return Infinity
}

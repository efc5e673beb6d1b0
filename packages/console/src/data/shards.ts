import type { ClusterReport, KeyInJson, ShardOverview } from '@kvorum/model'
import { keyOfJson, writtenKey } from './bytes.js'
import { nameOf } from './members.js'

export interface ShardRow {
  readonly id: number
  /** '': the first key. */
  readonly from: string
  /** Null: it goes to the last key. */
  readonly to: string | null
  /** Name of a member; '': there is none. */
  readonly leader: string
  readonly replicas: readonly string[]
  /** Entries that the slowest replica has not applied. */
  readonly lag: number
  readonly dataBytes: number
  readonly operation: ShardOverview['operation']
}

const BUSY = { none: '', move: 'being moved', split: 'being split', merge: 'being merged' } as const
export const operationText = (operation: ShardOverview['operation']): string => BUSY[operation]

const written = (key: KeyInJson): string => writtenKey(keyOfJson(key))

export function shardRowsOf(report: ClusterReport): ShardRow[] {
  const lags = new Map<number, number>()
  for (const { report: own } of report.members)
    for (const { shard, lag } of own?.replicas ?? []) lags.set(shard, Math.max(lag, lags.get(shard) ?? 0))
  return report.shards.map(({ id, from, to, leader, replicas, dataBytes, operation }) => ({
    id,
    from: written(from),
    to: to === null ? null : written(to),
    leader: leader === '' ? '' : nameOf(report, leader),
    replicas: replicas.map(replica => nameOf(report, replica)),
    lag: lags.get(id) ?? 0,
    dataBytes,
    operation,
  }))
}

/** `words`: each has to be in the id, the range, the leader or what happens to the shard. */
export function matchingShards(rows: readonly ShardRow[], words: string): readonly ShardRow[] {
  const wanted = words.toLowerCase().split(/\s+/).filter(Boolean)
  if (wanted.length === 0) return rows
  return rows.filter(({ id, from, to, leader, operation }) => {
    const text =
      `${id} ${from} ${to ?? ''} ${leader || 'no leader'} ${operationText(operation)}`.toLowerCase()
    return wanted.every(word => text.includes(word))
  })
}

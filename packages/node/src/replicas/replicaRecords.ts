import type { GroupId, KeyRange } from '@kvorum/model'
import type { RetiredMark } from '@kvorum/machine'
import type { Group, NodeState } from '../state/state.js'

/** What a node remembers of replicas that have moved away. */
export interface Replicas {
  readonly retired: Map<GroupId, Retired>
  /** Absorbed shards whose replicas ended since this node started. What the log has of them is known again after a restart. */
  readonly dissolved: Set<GroupId>
  /** Those that install a snapshot, and some that have ended; see `installs`. */
  readonly installing: Set<Group>
  /** Configurations that keep a replica here against the map; see dropped.ts. */
  readonly doubted: WeakMap<object, 'asked' | 'mapIsNewer'>
  /** Whether the marks of those that went in an earlier life have been read. */
  marks: 'unread' | 'reading' | 'read'
}

export interface Retired {
  /** As it was when it went; null: in an earlier life. */
  readonly group: Group | null
  readonly range: KeyRange
  phase: RetiredMark['phase']
}

export const createReplicas = (): Replicas => ({
  retired: new Map(),
  dissolved: new Set(),
  installing: new Set(),
  doubted: new WeakMap(),
  marks: 'unread',
})

/** The replicas that are installing a snapshot. */
export function installs({ replicas: { installing }, groups }: NodeState): Group[] {
  for (const group of installing)
    if (group.installing === null || groups.get(group.id) !== group) installing.delete(group)
  return [...installing]
}

import { META_GROUP } from '@kvorum/model'
import { FIRST_MAP } from '@kvorum/placement'
import { keepFoundings } from '../state/groupMachine.js'
import type { NodeState } from '../state/state.js'

/**
 * Only the first map says with which keys a shard's log begins. So a later map must not reach the store before the rows that found
 * those shards. After a start, the meta group may change the map while they are still loading: then no batch is cut until they are done.
 */
export function holdForFoundings(state: NodeState): boolean {
  const { flushing, groups, shards } = state
  if (flushing.founding.length === 0) return false
  flushing.founding = flushing.founding.filter(
    group => groups.get(group.id) === group && group.raft === null && group.quarantined === null,
  )
  if (shards.version <= FIRST_MAP && groups.get(META_GROUP)?.installing === null) return false
  keepFoundings(state)
  return flushing.founding.length > 0
}

import { META_GROUP, type GroupId } from '@kvorum/model'
import { placedShard, type MetaState } from '@kvorum/placement'
import { startRaft } from '../consensus/startRaft.js'
import { areClaimsKnown, waitForSnapshot } from '../state/groupMachine.js'
import { metaOf } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { createShardHub } from '../watch/hub.js'
import { isStillListed, NO_KEYS, takenShards } from './claims.js'
import { takeDormant } from './dormant.js'
import { emptyGroup, failsClosed } from './groups.js'

/**
 * A shard is on the map, and this node has nothing of it. Either the split that makes it lies ahead in the log of the
 * shard that still has its keys here: then there is nothing to do. Or that shard came here by a snapshot from behind the
 * split: then the new one has to come by a snapshot as well.
 *
 * No two replicas of one node ever have rows of the same key, so whoever comes second waits.
 */
export function openMissing(turn: Turn): void {
  const { state } = turn
  const meta = metaOf(state)
  const own = state.groups.get(META_GROUP)
  if (meta === null || own === undefined) return
  const missing = meta.shards.shards.filter(
    ({ group }) => !state.groups.has(group) && mayBeHere(state, meta, group),
  )
  if (missing.length === 0 || !areClaimsKnown(state)) return
  const taken = takenShards(state, meta.shards)
  for (const { group } of missing) if (!taken.has(group)) open(turn, group, own)
}

/** Not a shard that is placed elsewhere, nor one that went from here and is not known to be gone. */
function mayBeHere(state: NodeState, meta: MetaState, group: GroupId): boolean {
  const { options, replicas } = state
  if (replicas.dissolved.has(group)) return false
  const placed = placedShard(meta, group)
  if (placed === undefined) return true
  const belongsHere = placed.nodes.includes(options.self) || isStillListed(state, placed)
  return belongsHere && replicas.marks === 'read' && !replicas.retired.has(group)
}

function open(turn: Turn, id: GroupId, meta: Group): void {
  const { state } = turn
  const group = emptyGroup(id, meta.replica, NO_KEYS, takeDormant(state, id), state.options)
  waitForSnapshot(group.machine)
  group.opening = null
  state.groups.set(id, group)
  state.hub.shards.set(id, createShardHub([id], 0))
  if (!failsClosed(turn, group)) startRaft(turn, group)
}

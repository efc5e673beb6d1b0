import {
  CorruptRecordError,
  createReader,
  hashKv,
  inSnapshot,
  overlaySnapshot,
  runStep,
} from '@kvorum/machine'
import { compareBytes } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import { SECOND } from '../determinism/schedule.js'
import type { SimNode } from '../node/simNode.js'
import { askHashes } from './memberHashes.js'
import { members } from './soundReplicas.js'

/**
 * Damaged rows are found when they are read; afterwards every replica has its state again, without anybody's help. Members
 * that have all shards are asked for a hash. The others rely on the periodic corruption check.
 */
export function rowsRepaired(cluster: Cluster): () => boolean {
  const rotten = members(cluster).filter(
    ({ everRotten, wiped, corruptGroups }) => everRotten && !wiped && corruptGroups.length === 0,
  )
  if (rotten.length === 0) return () => true
  if (cluster.plan.swarm.cluster.replicas > 0) return checkedByThemselves(cluster, rotten)
  let answered = false
  askHashes(cluster, rotten, () => (answered = true))
  return () => answered && rotten.every(isWhole)
}

/**
 * Only the simulator runs several shards without an oracle. A hash then covers just the first, so nothing makes a member read a
 * damaged row of the others. If it is still there it is restored, and the final checks apply to that replica too.
 */
export function restoreUnreadRows(cluster: Cluster): void {
  if (cluster.plan.swarm.cluster.oracle) return
  for (const { state, engine, flippedRows } of members(cluster)) {
    const unhashed = cluster.dataGroups.slice(1).flatMap(id => state?.groups.get(id)?.machine.shard ?? [])
    for (const { key, before, after } of flippedRows) {
      const [stored] = engine.fetchSync({ gets: [key], scans: [] }).values
      const isUnread = stored != null && compareBytes(stored, after) === 0
      if (isUnread && unhashed.some(shard => inSnapshot(shard, key))) engine.corrupt(key, before)
    }
  }
}

/** Reads whole stores, so it looks only twice a second. */
function checkedByThemselves({ schedule }: Cluster, rotten: readonly SimNode[]): () => boolean {
  let next = 0
  return () => {
    if (schedule.now < next || !rotten.every(isWhole)) return false
    next = schedule.now + SECOND / 2
    return rotten.every(isReadable)
  }
}

const isWhole = ({ state }: SimNode): boolean =>
  state !== null &&
  [...state.groups.values()].every(({ quarantined, machine }) => quarantined === null && !machine.installing)

function isReadable({ state, engine }: SimNode): boolean {
  try {
    for (const { machine } of state!.groups.values()) {
      if (machine.shard === null) continue
      const reader = createReader(machine.shard, overlaySnapshot(state!.overlay))
      runStep(hashKv(reader, 0), need => engine.fetchSync(need))
    }
    return true
  } catch (error) {
    if (error instanceof CorruptRecordError) return false
    throw error
  }
}

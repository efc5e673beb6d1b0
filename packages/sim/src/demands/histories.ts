import { toKeyString, type Revision } from '@kvorum/model'
import {
  checkRow,
  CorruptRecordError,
  createReader,
  hasPhysicalCompaction,
  inSnapshot,
  overlaySnapshot,
  readHistory,
  runStep,
  snapshotScans,
  type Machine,
} from '@kvorum/machine'
import type { Cluster } from '../cluster/cluster.js'
import { check } from '../invariants/violation.js'
import type { SimNode } from '../node/simNode.js'
import { sound } from './soundReplicas.js'

const UNLIMITED = { revisionsMax: Infinity, bytesMax: Infinity }

/** I62, for replicas that have converged. Hashes do not cover the history rows, and a watcher reads only some of them. */
export function compareHistories(cluster: Cluster): void {
  const seen = new Map<string, string>()
  for (const { node, group } of sound(cluster)) {
    const { shard } = group.machine
    if (shard === null || hasRottenRow(node, shard)) continue
    const { revision, compactRevision } = shard
    const facts = { node: node.station, group: group.id, revision, compactRevision }
    const changes = changesOf(node, shard, compactRevision, revision)
    const name = `${group.id} ${revision} ${compactRevision}`
    if (!seen.has(name)) seen.set(name, changes)
    check(seen.get(name) === changes, 'I62', () => ({
      ...facts,
      problem: 'another replica has other changes',
    }))
    if (compactRevision === 0 || hasPhysicalCompaction(shard)) continue
    const left = changesOf(node, shard, 0, compactRevision - 1)
    check(left === '', 'I62', () => ({ ...facts, left: left.slice(0, 120) }))
  }
}

/** A row that the simulator has damaged stays until somebody reads it. */
function hasRottenRow({ everRotten, engine }: SimNode, shard: Machine): boolean {
  if (!everRotten) return false
  const scans = snapshotScans(shard).map(scan => ({ ...scan, rowsMax: Infinity, bytesMax: Infinity }))
  try {
    for (const { rows } of engine.fetchSync({ gets: [], scans }).pages)
      for (const row of rows) if (inSnapshot(shard, row.key)) checkRow(shard.checksum, row)
    return false
  } catch (error) {
    if (error instanceof CorruptRecordError) return true
    throw error
  }
}

/** Also of compacted revisions. */
function changesOf({ state, engine }: SimNode, shard: Machine, from: Revision, to: Revision): string {
  const reader = { ...createReader(shard, overlaySnapshot(state!.overlay)), compactRevision: 0 }
  const history = runStep(readHistory(reader, from, to, UNLIMITED), need => engine.fetchSync(need))
  if (!history.ok) return history.error.code
  return history.value.events
    .flatMap(({ revision, events }) =>
      events.map(({ kind, kv }) => `${revision} ${kind} ${toKeyString(kv.key)}`),
    )
    .join()
}

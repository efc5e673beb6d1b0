import type { NodeId, Revision } from '@kvorum/model'
import { mayCountFormer, type MetaState } from '@kvorum/placement'
import { firstCause } from '../node/stateStore.js'
import { withStoppedMembers, type StoppedMember } from '../offline/stoppedMember.js'
import { contentOf } from '../past/transfers.js'
import { buildFromShards } from '../snapshot/build.js'
import type { RecoveredShard, RecoveryRecord } from '../snapshot/recoveryRecord.js'
import type { OpenShard } from '../snapshot/shardSources.js'
import { SnapshotError } from '../snapshot/sourceFile.js'
import { finishTransactions } from './openTransactions.js'
import { byRecency, chooseParts, type Part } from './parts.js'
import { isDamagedData, readRemains } from './remains.js'
import type { Replica } from './replica.js'

/**
 * Rescues what is left of a cluster that has lost its majority:
 *
 *     data directories --> each replica with its log applied --> the best copy of each range --> a snapshot file
 */
export interface Recovery {
  readonly plan: RecoveryRecord
  /** The bytes of the snapshot file. */
  readonly content: () => AsyncIterable<Uint8Array>
}

export interface RecoveryRequest {
  readonly directories: readonly string[]
  readonly keyFile: string
  /** Later writes are left out; null: none is. */
  readonly upTo: Revision | null
}

/** Throws SnapshotError. */
export const withRecovery = <Value>(
  { directories, keyFile, upTo }: RecoveryRequest,
  work: (recovery: Recovery) => Promise<Value>,
): Promise<Value> =>
  withStoppedMembers(directories, keyFile, async (members, scratch) => {
    expectOneCluster(members)
    const { metas, replicas, warnings } = await readRemains(members)
    const [meta] = metas.sort(byRecency)
    if (meta === undefined || replicas.length === 0)
      throw new SnapshotError(
        [...warnings, 'These directories have too little to recover. Restore a backup.'].join('\n'),
      )
    const parts = chooseParts(replicas, meta.shards.shards)
    const shards: RecoveredShard[] = []
    for (const part of parts) shards.push(await settle(part, parts, replicas, meta))
    const plan = { ...describeCluster(members, meta), ...revisionsOf(parts, shards, upTo), shards, warnings }
    return work({
      plan,
      content: () => snapshotOf(parts, meta, plan, { scratch, encrypted: keyFile !== '' }),
    })
  })

function expectOneCluster(members: readonly StoppedMember[]): void {
  for (const [at, { directory, log }] of members.entries())
    for (const other of members.slice(0, at)) {
      const [a, b] = [log.log.identity, other.log.log.identity]
      const both = `${other.directory} and ${directory}`
      if (a.clusterId !== b.clusterId) throw new SnapshotError(`${both} belong to different clusters.`)
      if (a.nodeId === b.nodeId)
        throw new SnapshotError(`${both} belong to the same member. Name only the newer one.`)
    }
}

const nameOf = ({ nodes }: MetaState, node: NodeId | bigint): string =>
  nodes.find(({ id }) => id === node)?.name || node.toString(16)

/** The members, and the removed ones whose replicas a shard still counts on. */
export function expectedMembers(meta: MetaState): NodeId[] {
  const holders = new Set(meta.shards.shards.flatMap(({ replicas }) => replicas.map(({ node }) => node)))
  return [
    ...new Set([
      ...meta.nodes.map(({ id }) => id),
      ...[...holders].filter(node => mayCountFormer(meta, node)),
    ]),
  ]
}

function describeCluster(
  members: readonly StoppedMember[],
  meta: MetaState,
): Pick<RecoveryRecord, 'time' | 'cluster' | 'survivors' | 'lostMembers'> {
  const left = members.map(({ log }) => log.log.identity.nodeId)
  const lost = expectedMembers(meta).filter(id => !left.includes(id))
  return {
    time: new Date().toISOString(),
    cluster: members[0]!.log.log.identity.clusterId.toString(16),
    survivors: left.map(id => nameOf(meta, id)).sort(),
    lostMembers: lost.map(id => nameOf(meta, id)).sort(),
  }
}

const base64 = (key: Uint8Array): string => Buffer.from(key).toString('base64')

async function settle(
  part: Part,
  parts: readonly Part[],
  replicas: readonly Replica[],
  meta: MetaState,
): Promise<RecoveredShard> {
  const { group, range, replica, hasAllEntries } = part
  const keys = { shard: group, from: base64(range.start), to: range.end === null ? null : base64(range.end) }
  if (replica === null) return { ...keys, kind: 'lost' }
  const undecided = await finishTransactions(replica, parts, replicas)
  return {
    ...keys,
    kind: hasAllEntries && undecided === 0 ? 'complete' : 'uncertain',
    member: nameOf(meta, replica.survivor.node),
    revision: replica.shard.revision,
    exactUpTo: replica.exactUpTo,
    lastEntry: replica.lastTime === 0 ? null : new Date(replica.lastTime).toISOString(),
    undecided,
  }
}

function revisionsOf(
  parts: readonly Part[],
  shards: readonly RecoveredShard[],
  upTo: Revision | null,
): Pick<RecoveryRecord, 'revision' | 'exactUpTo' | 'oldest'> {
  const oldest = Math.max(1, ...parts.map(({ replica }) => replica?.shard.compactRevision ?? 0))
  const newest = Math.max(oldest, ...parts.map(({ replica }) => replica?.shard.revision ?? 0))
  const revision = upTo ?? newest
  if (revision < oldest || revision > newest)
    throw new SnapshotError(
      `Revision ${revision} cannot be recovered. These members have revisions ${oldest} to ${newest}.`,
    )
  const bounds = shards.map(shard => (shard.kind === 'uncertain' ? shard.exactUpTo : revision))
  return { revision, exactUpTo: Math.min(revision, ...bounds), oldest }
}

export async function* snapshotOf(
  parts: readonly Part[],
  meta: MetaState,
  recovery: RecoveryRecord,
  { scratch, encrypted }: { readonly scratch: string; readonly encrypted: boolean },
): AsyncGenerator<Uint8Array, void, undefined> {
  for (const { replica } of parts) await replica?.survivor.rows.flush({ sync: false })
  const state = { meta, shards: parts.flatMap(openShard), revision: recovery.revision, areApart: true }
  const { file } = await buildFromShards(state, scratch, { encrypted, recovery })
  try {
    yield* contentOf(file)
  } finally {
    await file.close()
  }
}

function openShard({ group, range, replica }: Part): OpenShard[] {
  if (replica === null) return []
  const { directory, rows } = replica.survivor
  const explain = (error: unknown): never => {
    if (!isDamagedData(error)) throw error
    throw new SnapshotError(
      `Shard ${group} in ${directory} is damaged (${firstCause(error)}). Recover without this directory, or restore a backup.`,
    )
  }
  // Its store may also have what was written after a merge that was never committed.
  const upTo = replica.transactions.frozen === true ? replica.shard.revision : Infinity
  return [{ machine: { ...replica.shard, range }, upTo, run: step => rows.run(step).catch(explain) }]
}

import type { RawResponse } from '@kvorum/client'
import type { LeaseId } from '@kvorum/model'
import type { Init, pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import type { RequestedRange } from '../keyRange.js'
import { unless } from './failures.js'
import type { Pair } from './side.js'

const ZERO = Uint8Array.of(0)
export const ALL_KEYS: RequestedRange = { key: ZERO, range_end: ZERO }

/** The cheapest linearizable read. It fails if the revision is compacted or has not been reached. */
export const probe = (revision: number): Init<pb.RangeRequest> => ({ key: ZERO, count_only: true, revision })

export const headerOf = async (cluster: Connection): Promise<pb.ResponseHeader> =>
  (await cluster.call('etcdserverpb.KV/Range', probe(0))).header!

export const revisionOf = async (cluster: Connection): Promise<number> => (await headerOf(cluster)).revision

export const isCompacted = async (cluster: Connection, revision: number): Promise<boolean> =>
  (await unless(cluster.call('etcdserverpb.KV/Range', probe(revision)), 'ERR_KV_COMPACTED')) === null

/** A member answers this from its own state; read from it first to be sure that it is up to date. */
export const leasesOf = async (cluster: Connection): Promise<LeaseId[]> =>
  (await cluster.call('etcdserverpb.Lease/LeaseLeases', {})).leases.map(({ ID }) => ID as LeaseId)

/** Null: the cluster is an etcd. */
export const shardsOf = (cluster: Connection): Promise<RawResponse<'kvorum.v1.Shard/List'> | null> =>
  unless(cluster.call('kvorum.v1.Shard/List', {}), 'ERR_KV_UNIMPLEMENTED')

/** Throws unless these are two clusters in which every write gets the next revision. */
export async function checkClusters(pair: Pair): Promise<void> {
  const [source, destination] = await Promise.all([headerOf(pair.source), headerOf(pair.destination)])
  if (source.cluster_id === destination.cluster_id)
    throw new Error(
      'the source and the destination have the same cluster id. Check the endpoints; if these are two clusters, restore ' +
        'the destination with a different --initial-cluster-token.',
    )
  for (const name of ['source', 'destination'] as const) {
    const list = await shardsOf(pair[name])
    if (list === null) continue
    if (list.shards.length > 1)
      throw new Error(
        `the ${name} has ${list.shards.length} shards, but revisions can only be kept with one. ${ADVICE[name]}`,
      )
    if (list.shards[0]!.replica_ids.length < list.nodes.length)
      throw new Error(`not every member of the ${name} has a replica of its shard. ${ADVICE[name]}`)
  }
}

const ADVICE: Pair<string> = {
  source: 'Move it with a snapshot, or copy its keys with kvorum make-mirror.',
  destination: 'Restore it without --split-keys and --replicas; you can split it after the switch-over.',
}

/** Compacts the destination as far as the source is compacted, but not beyond `copied`. */
export async function copyCompaction({ source, destination }: Pair, copied: number): Promise<void> {
  let [low, high] = [1, copied]
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (await isCompacted(source, middle)) low = middle + 1
    else high = middle
  }
  if (low === 1 || (await isCompacted(destination, low - 1))) return
  await unless(destination.call('etcdserverpb.KV/Compact', { revision: low }), 'ERR_KV_COMPACTED')
}

import { LIMITS, utf8, type Revision } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { unless } from '../follow/failures.js'
import { askEndpoint, type EndpointAnswer } from '../everyEndpoint.js'
import { connectOptions, type GlobalValues } from '../globals.js'
import type { Io } from '../io.js'

/** What a member made of all its keys and their history. */
export type MemberHash = EndpointAnswer<Pick<pb.HashKVResponse, 'hash' | 'compact_revision'>> & {
  readonly name: string
}

export interface ClusterCheck {
  readonly revision: Revision
  readonly members: readonly string[]
  /** A sentence for each; none: all members have the same data. */
  readonly problems: readonly string[]
}

/** A compaction may come in between. */
const TRIES = 3

/** Has each voting member read all its data, and compares the results. Learners answer no request for a hash. */
export async function checkMembers(io: Io, globals: GlobalValues): Promise<ClusterCheck> {
  const connection = await io.connect(connectOptions(globals))
  try {
    const { members } = await connection.call('etcdserverpb.Cluster/MemberList', { linearizable: true })
    const voters = members.filter(({ isLearner, clientURLs }) => !isLearner && clientURLs.length > 0)
    const names = voters.map(({ name }) => name).sort()
    const placed = await placedShards(connection)
    for (let tries = 1; ; tries++) {
      const revision = await newestRevision(connection)
      const hashes = await Promise.all(voters.map(member => hashOf(io, globals, member, revision)))
      if (tries === TRIES || !metCompaction(hashes))
        return { revision, members: names, problems: judgeHashes(hashes, placed) }
    }
  } finally {
    await connection.close()
  }
}

/** For each shard that some voter lacks, the names of the members that hold it. */
async function placedShards(connection: Connection): Promise<string[][]> {
  const asked = connection.call('kvorum.v1.Shard/List', { serializable: true })
  // An etcd has no shards.
  const { shards = [], nodes = [] } = (await unless(asked, 'ERR_KV_UNIMPLEMENTED')) ?? {}
  return shards
    .filter(({ replica_ids: ids }) => nodes.some(node => !node.is_learner && !ids.includes(node.node_id)))
    .map(({ replica_ids: ids }) => nodes.filter(node => ids.includes(node.node_id)).map(({ name }) => name))
}

async function newestRevision(connection: Connection): Promise<Revision> {
  const { header } = await connection.call('etcdserverpb.KV/Range', { key: utf8('health'), count_only: true })
  return header?.revision ?? 0
}

async function hashOf(
  io: Io,
  globals: GlobalValues,
  { name, clientURLs }: pb.Member,
  revision: Revision,
): Promise<MemberHash> {
  const endpoint = clientURLs[0]!
  // A member that answers a linearizable read has caught up; one that does not is not waited for.
  const caughtUp = await askEndpoint(io, globals, endpoint, newestRevision)
  if (!caughtUp.ok) return { ...caughtUp, name }
  const patient = { ...globals, 'command-timeout': Math.max(LIMITS.hashMsMax, globals['command-timeout']) }
  const hash = await askEndpoint(io, patient, endpoint, own =>
    own.call('etcdserverpb.Maintenance/HashKV', { revision }),
  )
  return { ...hash, name }
}

const metCompaction = (hashes: readonly MemberHash[]): boolean =>
  hashes.some(each => !each.ok && each.reason.includes('compacted')) ||
  new Set(hashes.flatMap(each => (each.ok ? [each.value.compact_revision] : []))).size > 1

const SPREAD_BY_LEADER =
  'Do not replace any yet: members read the shards that they lack from the leaders, so a damaged leader can be on the\n' +
  'larger side. Move the leadership of shards with kvorum shard transfer and check again, until one member differs alone.'

/** Whether a single member differs, and most replicas of every shard say so. Members without a replica only repeat its leader. */
const isAlone = (
  odd: readonly string[],
  most: readonly string[],
  placed: readonly (readonly string[])[],
): boolean =>
  odd.length === 1 &&
  placed.every(holders => 2 * holders.filter(name => most.includes(name)).length > holders.length)

/** No hash is no pass. `placed`: as from placedShards. */
export function judgeHashes(
  hashes: readonly MemberHash[],
  placed: readonly (readonly string[])[] = [],
): string[] {
  const silent = hashes.flatMap(each =>
    each.ok ? [] : [`${each.name} could not be checked: ${each.reason}`],
  )
  if (metCompaction(hashes)) return [...silent, 'The history was compacted during the check. Run it again.']
  const namesBy = new Map<number, string[]>()
  for (const each of hashes)
    if (each.ok) namesBy.set(each.value.hash, [...(namesBy.get(each.value.hash) ?? []), each.name])
  const [most = [], ...others] = [...namesBy.values()].sort((a, b) => b.length - a.length)
  if (others.length === 0) return silent
  const sides = [most, ...others].map(names => names.join(', ')).join(' against ')
  if (placed.length > 0 && !isAlone(others.flat(), most, placed))
    return [...silent, `The members have different data: ${sides}.`, SPREAD_BY_LEADER]
  if (most.length <= hashes.length / 2)
    return [...silent, `The members have different data, and no majority agrees: ${sides}.`]
  const odd = (name: string): string =>
    `${name} has different data from the majority. Keep its data directory, and replace it: kvorum member replace ${name}`
  return [...silent, ...others.flat().map(odd)]
}

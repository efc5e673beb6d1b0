import { LIMITS, utf8, type Revision } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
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
    for (let tries = 1; ; tries++) {
      const revision = await newestRevision(connection)
      const hashes = await Promise.all(voters.map(member => hashOf(io, globals, member, revision)))
      if (tries === TRIES || !metCompaction(hashes))
        return { revision, members: voters.map(({ name }) => name).sort(), problems: judgeHashes(hashes) }
    }
  } finally {
    await connection.close()
  }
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

/** No hash is no pass. */
export function judgeHashes(hashes: readonly MemberHash[]): string[] {
  const silent = hashes.flatMap(each =>
    each.ok ? [] : [`${each.name} could not be checked: ${each.reason}`],
  )
  if (metCompaction(hashes)) return [...silent, 'The history was compacted during the check. Run it again.']
  const namesBy = new Map<number, string[]>()
  for (const each of hashes)
    if (each.ok) namesBy.set(each.value.hash, [...(namesBy.get(each.value.hash) ?? []), each.name])
  const [most = [], ...others] = [...namesBy.values()].sort((a, b) => b.length - a.length)
  if (others.length > 0 && most.length <= hashes.length / 2) {
    const sides = [most, ...others].map(names => names.join(', ')).join(' against ')
    return [...silent, `The members have different data, and no majority agrees: ${sides}.`]
  }
  const odd = (name: string): string =>
    `${name} has different data from the majority. Keep its data directory, and replace it: kvorum member replace ${name}`
  return [...silent, ...others.flat().map(odd)]
}

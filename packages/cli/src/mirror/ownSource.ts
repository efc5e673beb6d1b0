import { randomBytes } from 'node:crypto'
import { KvorumError } from '@kvorum/client'
import { compareBytes, leaseId, utf8 } from '@kvorum/model'
import type { Connection } from '../connection.js'
import type { Io } from '../io.js'
import { POSITIONS } from './position.js'

export interface MirrorKeys {
  /** The prefixes in the source and in the destination. */
  readonly from: Uint8Array
  readonly to: Uint8Array
  /** '': the mirror has no name. */
  readonly name: string
}

/** Long enough to look for the lease; it ends by itself if it cannot be revoked. */
const PROBE_TTL_SECONDS = 60

/** Rejects if the mirror must not write these keys of the destination. */
export type WriteCheck = (keys: readonly Uint8Array[]) => Promise<void>

/**
 * Rejects if the mirror would copy its own writes forever, or delete the keys that it is to copy. With a shorter prefix in
 * the destination that depends on the keys (from a/ to no prefix, a/a/x becomes a/x), so the result checks each write.
 */
export async function checkNotOwnSource(
  io: Io,
  source: Connection,
  destination: Connection,
  keys: MirrorKeys,
): Promise<WriteCheck> {
  let checked = overlaps(keys) ? checkOtherCluster(io, source, destination) : null
  await checked
  return async written => {
    if (checked === null && written.some(key => startsWith(key, keys.from)))
      checked = checkOtherCluster(io, source, destination)
    await checked
  }
}

async function checkOtherCluster(io: Io, source: Connection, destination: Connection): Promise<void> {
  const isSame = await isSameCluster(source, destination).catch((error: unknown) => {
    if (!(error instanceof KvorumError)) throw error
    io.say(`Could not check that the destination is another cluster (${error.message}); continuing anyway.`)
    return false
  })
  if (isSame)
    throw new Error(
      'the destination is the same cluster as the source, and the mirror would change the keys that it copies; ' +
        'use another cluster, or a --prefix and --dest-prefix that do not overlap',
    )
}

const startsWith = (key: Uint8Array, prefix: Uint8Array): boolean =>
  compareBytes(key.subarray(0, prefix.length), prefix) === 0

/** A mirror with a name also deletes other keys under its destination prefix, and writes its position. */
function overlaps({ from, to, name }: MirrorKeys): boolean {
  if (startsWith(to, from)) return true
  return name !== '' && (startsWith(from, to) || startsWith(utf8(`${POSITIONS}${name}`), from))
}

/** Clusters that were started with the same flags have the same id, so equal ids prove nothing. */
async function isSameCluster(source: Connection, destination: Connection): Promise<boolean> {
  const [one, other] = await Promise.all([idOf(source), idOf(destination)])
  return one === other && (await shareLeases(source, destination))
}

async function idOf(cluster: Connection): Promise<bigint | undefined> {
  const { header } = await cluster.call('etcdserverpb.Cluster/MemberList', {})
  return header?.cluster_id
}

/** A lease without keys changes neither a key nor the revision. The source is only read. */
async function shareLeases(source: Connection, destination: Connection): Promise<boolean> {
  const ID = leaseId((randomBytes(8).readBigUInt64BE() >> 1n) | 1n)
  await destination.call('etcdserverpb.Lease/LeaseGrant', { ID, TTL: PROBE_TTL_SECONDS })
  try {
    const { grantedTTL } = await source.call('etcdserverpb.Lease/LeaseTimeToLive', { ID })
    return grantedTTL > 0
  } finally {
    await destination.call('etcdserverpb.Lease/LeaseRevoke', { ID }).catch(() => undefined)
  }
}

import { crc32 } from 'node:zlib'
import { ALL_KEYS, MalformedError, META_GROUP, type GroupId, type Index } from '@kvorum/model'
import { CorruptRecordError, loadMachine } from '@kvorum/machine'
import type { RecoveredGroup } from '@kvorum/node'
import { loadMetaState } from '@kvorum/placement'
import { runOn } from '../snapshot/shardSources.js'
import type { Fetch } from './rowPages.js'

export const LOST_END =
  'The end of the log is missing: the state store has later changes. Any writes after those are lost.'

/** The last entry of the group that the state store has applied. Null: it has no complete, readable state of the group. */
export async function appliedIn(fetch: Fetch, group: GroupId): Promise<Index | null> {
  const run = runOn(fetch)
  try {
    if (group === META_GROUP) return (await run(loadMetaState()))?.applied ?? null
    const checksum = (bytes: Uint8Array, seed?: number): number => crc32(bytes, seed)
    const machine = await run(loadMachine({ group, range: ALL_KEYS, checksum }))
    return machine === null || machine.installing ? null : machine.applied
  } catch (error) {
    if (error instanceof CorruptRecordError || error instanceof MalformedError) return null
    throw error
  }
}

/**
 * The only member of a cluster applies no entry before it is durable in its own log. One of several can be ahead of its log,
 * for example after a snapshot, so there this proves nothing.
 */
export async function hasLostEnd(fetch: Fetch, groups: readonly RecoveredGroup[]): Promise<boolean> {
  for (const { group, corrupt, lastIndex } of groups) {
    if (corrupt === null && lastIndex > 0 && ((await appliedIn(fetch, group)) ?? 0) > lastIndex) return true
  }
  return false
}

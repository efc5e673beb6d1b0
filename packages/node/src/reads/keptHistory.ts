import { groupKey, type Machine } from '@kvorum/machine'
import { equalBytes, LIMITS, type ClientRequest, type Index, type Millis, type Revision } from '@kvorum/model'
import type { Group, NodeState, Turn } from '../state/state.js'

/**
 * Another member that makes a backup or a hash reads this shard page by page (shardRows.ts), and would have to start again
 * if a compaction removed rows meanwhile. So the leader removes only what was compacted before its oldest reader began.
 * Clients see the compaction at once, and the quota gets its room back.
 */
export interface KeptHistory {
  readonly shard: Machine
  /** The compact revision when these readers began. */
  readonly revision: Revision
  /** A reader gives the same index in all its requests, and later readers a higher one. This is the highest of theirs. */
  readonly index: Index
  until: Millis
}

type RowsRequest = Extract<ClientRequest, { kind: 'rows' }>

/** Notes a request for rows. Returns the revision from which the reader finds all history. */
export function keepHistory(turn: Turn, group: Group, shard: Machine, request: RowsRequest): Revision {
  const kept =
    keptOf(group).find(({ index }) => request.index <= index) ??
    (readsMetaRow(request) ? addReader(group, shard, request.index) : null)
  if (kept === null) return shard.compactRevision
  kept.until = turn.now + LIMITS.keptHistoryMs
  return kept.revision
}

/** That is where a reader learns the compact revision. Transactions that check a lease do not ask for it. */
const readsMetaRow = ({ group, need: { gets } }: RowsRequest): boolean =>
  gets.length > 0 && equalBytes(gets[0]!, groupKey(group, 'meta'))

function addReader(group: Group, shard: Machine, index: Index): KeptHistory {
  const revision = shard.compactRevision
  const older = keptOf(group).filter(kept => kept.revision < revision)
  const newest = { shard, revision, index, until: 0 }
  group.compacting.kept = [...older, newest]
  return newest
}

/** Oldest first. A snapshot replaces the shard, and a merge removes rows without asking. */
const keptOf = ({ compacting, machine }: Group): readonly KeptHistory[] =>
  compacting.kept.filter(({ shard, revision }) => shard === machine.shard && shard.purge.target <= revision)

/** The compaction up to which rows may be removed now. */
export const removableUpTo = (group: Group, shard: Machine): Revision =>
  keptOf(group)[0]?.revision ?? shard.compactRevision

/** Part of the duties. */
export function tendKeptHistory(turn: Turn, group: Group): void {
  const { kept } = group.compacting
  if (kept.length === 0) return
  const isInTheWay = ({ shard, revision }: KeptHistory): boolean =>
    revision < shard.compactRevision && isRemovalUrgent(turn.state, group)
  group.compacting.kept = keptOf(group).filter(each => turn.now < each.until && !isInTheWay(each))
  if (group.compacting.kept.length < kept.length) turn.touched.add(group)
}

/** A client waits for a physical compaction, or space is short. */
const isRemovalUrgent = ({ diskRoom }: NodeState, { compacting, machine }: Group): boolean =>
  compacting.waiting.length > 0 || diskRoom.room !== 'enough' || machine.shard?.guard.noSpace === true

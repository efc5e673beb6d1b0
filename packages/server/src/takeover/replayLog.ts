import type { Index, Term } from '@kvorum/model'
import { moveRestored } from '@kvorum/machine'
import type { MetaState } from '@kvorum/placement'
import { codec, pb } from '@kvorum/protocol'
import type { Restoring } from '../snapshot/restoreRows.js'
import { changeOf } from './changes.js'
import type { EtcdSource } from './etcdSource.js'
import { termAt, type EtcdLog } from './logScan.js'
import { carryOut, replayEntry, type Replay } from './replay.js'

/** What became of an etcd's log. */
export interface ReplayedLog {
  /** Entries that the database did not have yet. */
  readonly entries: number
  /** How many of them, the last ones, the member did not know to be committed; they were taken or left out. */
  readonly unsure: number
  /** Where the data now ends. Of several members' directories the one with the greatest term, then index, is newest. */
  readonly index: Index
  readonly term: Term
  /** The log ends before the database: something of it is lost. */
  readonly short: boolean
  /** The log ends in an incomplete record, which was left out. */
  readonly torn: boolean
  /** Of the old cluster. */
  readonly members: number
}

export interface ReplayPlan {
  readonly leaseTtlMin: number
  readonly bumpRevision: number
  readonly committedOnly: boolean
}

type Known = Pick<MetaState, 'auth' | 'alarms'>

const ENTRY = codec('raftpb.Entry')

export async function replayLog(
  { log, members }: EtcdSource,
  restored: Restoring & Known,
  { leaseTtlMin, bumpRevision, committedOnly }: ReplayPlan,
): Promise<{ known: Known; replayed: ReplayedLog }> {
  const replay: Replay = { ...restored, leaseTtlMin }
  const end = log.after + log.entries.length
  // One by itself commits whatever it has written.
  const unsure = members === 1 ? 0 : Math.max(0, end - Math.max(log.after, log.commit))
  const taken = log.entries.slice(0, log.entries.length - (committedOnly ? unsure : 0))
  for (const { file, ...place } of taken) {
    const { Type, Index: index, Data } = ENTRY.decode(await file.data(place))
    if (Type === pb.EntryType.EntryNormal) await replayEntry(replay, changeOf(Data, index), index)
  }
  if (bumpRevision > 0) await raiseRevision(replay, bumpRevision)
  const index = log.after + taken.length
  const term = Math.max(1, termAt(log, index) ?? 1)
  stand(replay, { index, term })
  const { auth, alarms } = replay
  return {
    known: { auth, alarms },
    replayed: { entries: taken.length, unsure, index, term, short: isShort(log), torn: log.torn, members },
  }
}

const isShort = ({ last, after }: EtcdLog): boolean => last.index < after

async function raiseRevision(replay: Replay, by: number): Promise<void> {
  const { machine, overlay } = replay
  const revision = machine.revision + by
  moveRestored(machine, overlay, { revision, index: machine.applied, term: machine.appliedTerm })
  await carryOut(replay, { kind: 'compact', revision }, {}, machine.applied)
}

/** Directories of one moment that differ get different places in the log, but for one in so many. */
const PLACES = 1024

/**
 * Where the new log begins. Members should be made of copies of one directory; where each was made of its own, those that
 * do not have the same state must not believe it: the newest leads then, and sends the others a snapshot.
 */
function stand({ machine, overlay }: Replay, { index, term }: { index: Index; term: Term }): void {
  const place = Math.max(1, index * PLACES + (machine.digest % PLACES))
  moveRestored(machine, overlay, { revision: machine.revision, index: place, term })
}

import { assert, type KeyRange, type LeaseId } from '@kvorum/model'
import {
  applyNoop,
  attachedLocks,
  workTransaction,
  workTransactionAtOnce,
  type Overlay,
  type Step,
  type Worked,
} from '@kvorum/machine'
import type { Pending } from '../state/applying.js'
import type { GroupMachine } from '../state/groupMachine.js'
import {
  leaseToLock,
  transactionEntry,
  type TransactionCommand,
  type TransactionNews,
} from '../transactions/entries.js'
import type { ShardOutcome } from './shardApply.js'

/** Carries out an entry of a transaction over several shards. Most need no row from the store, and are done at once. */
export function applyTransactionEntry(
  machine: GroupMachine,
  overlay: Overlay,
  pending: Pending,
  command: TransactionCommand,
): ShardOutcome | Step<ShardOutcome> {
  const lease = leaseToLock(command)
  return lease === null
    ? applyWithLocks(machine, overlay, pending, command, NO_KEYS)
    : lockKeysOfLease(machine, overlay, pending, command, lease)
}

const NO_KEYS: readonly KeyRange[] = []

function* lockKeysOfLease(
  machine: GroupMachine,
  overlay: Overlay,
  pending: Pending,
  command: TransactionCommand,
  lease: LeaseId,
): Step<ShardOutcome> {
  const attached = yield* attachedLocks(machine.shard!, overlay, pending.prefetched, lease)
  const applied = applyWithLocks(machine, overlay, pending, command, attached)
  return 'kind' in applied ? applied : yield* applied
}

function applyWithLocks(
  machine: GroupMachine,
  overlay: Overlay,
  pending: Pending,
  command: TransactionCommand,
  attached: readonly KeyRange[],
): ShardOutcome | Step<ShardOutcome> {
  const { entry, header, prefetched } = pending
  const { shard } = machine
  assert(shard !== null, () => 'an entry is applied without a state machine')
  const news = transactionEntry(machine, pending, command, attached)
  if ('wait' in news) {
    applyNoop(shard, overlay, entry)
    return { kind: 'wait', behind: news.wait }
  }
  const at = { index: entry.index, term: entry.term, data: entry.data, command, header, stamp: null }
  const worked = workTransactionAtOnce(shard, overlay, at, news.entry)
  if (worked !== null) return outcomeOf(pending, news, worked)
  return whenWorked(pending, news, workTransaction(shard, overlay, at, prefetched, news.entry))
}

function* whenWorked(pending: Pending, news: TransactionNews, work: Step<Worked>): Step<ShardOutcome> {
  return outcomeOf(pending, news, yield* work)
}

function outcomeOf(pending: Pending, { endsLease, commits }: TransactionNews, worked: Worked): ShardOutcome {
  pending.endsLease = endsLease
  pending.commits = commits
  return { kind: 'worked', worked }
}

import {
  commandHeader,
  isOperation,
  type KeptReply,
  type KvError,
  type Judgement,
  type Op,
  passesFence,
  refuse,
  type Reply,
  type Revision,
  type SessionTag,
  type ShardCommand,
  type SummedBytes,
  type TransactionWork,
} from '@kvorum/model'
import { checkAttached } from '../leases/checkAttached.js'
import { attachElsewhere, endLease, isHome } from '../leases/leaseEnd.js'
import { commandView } from '../reads/reader.js'
import type { Overlay } from '../rows/overlay.js'
import type { Step } from '../rows/step.js'
import type { Prefetched, View } from '../rows/view.js'
import { addToSum, becomeLong, type EntryWrites, isFull, openEntry } from '../state/entryWrites.js'
import { keepAnswer } from '../state/keepAnswer.js'
import type { Machine } from '../state/machine.js'
import { openSession } from '../state/openSession.js'
import { guardRefusal } from '../state/quota.js'
import { type JudgedShard, judgeOp, judgeOpNow } from '../transactions/transactionJudgement.js'
import { writePart, writePutsNow } from '../transactions/transactionPart.js'
import { type Applied, type CommittedEntry, finish, type Worked, writeRevisions } from './apply.js'

/**
 * What an entry of a transaction over several shards does here. Which it is, and what the shard remembers of its
 * transactions afterwards, the owner knows (placement); the rows of both are written together.
 */
export type TransactionTask =
  /** The locks are taken: says what the branches are chosen by, unless the shard refuses such writes. */
  | {
      readonly kind: 'prepare'
      readonly work: TransactionWork
      readonly reply: (judgement: Judgement) => Reply
    }
  /** It commits at `revision`. */
  | {
      readonly kind: 'carryOut'
      readonly work: TransactionWork
      readonly branches: readonly boolean[]
      readonly revision: Revision
      readonly reply: Reply
    }
  /** It is refused, and nothing of it happens. */
  | { readonly kind: 'refuse'; readonly error: KvError }
  /** No keys are concerned. */
  | { readonly kind: 'note'; readonly reply: Reply }

/** `remembered`: the owner's row after the entry; null: as it was. `commit` is called when the entry is not refused. */
export interface TransactionEntry {
  readonly task: TransactionTask
  readonly remembered: SummedBytes | null
  /** The entry decides a write of a session, whose home this is: its answer. */
  readonly keep?: { readonly tag: SessionTag; readonly reply: KeptReply }
  readonly commit: () => void
}

/** As `workCommand`; `showCommand` ends it. */
export function* workTransaction(
  machine: Machine,
  overlay: Overlay,
  at: CommittedEntry,
  prefetched: Prefetched | null,
  transaction: TransactionEntry,
): Step<Worked> {
  const { task } = transaction
  const entry = openEntry(machine, overlay, stampOf(task))
  switch (task.kind) {
    case 'prepare': {
      const view = commandView(machine, overlay, prefetched)
      const error = yield* refusedPrepare(machine, view, at, task.work)
      if (error !== null) return refused(entry, at, error)
      // That there is such a lease, its home has looked at; which keys it has, the locks say.
      const judgement = isOperation(task.work)
        ? yield* judgeOp(judgedShard(machine, view), task.work.op)
        : { compares: [], puts: [], compactRevision: machine.compactRevision }
      return done(entry, at, transaction, task.reply(judgement))
    }
    case 'carryOut': {
      const learn = yield* workPart(entry, commandView(machine, overlay, prefetched), task)
      return done(entry, at, transaction, task.reply, learn)
    }
    case 'refuse':
      return refused(entry, at, task.error)
    case 'note':
      return done(entry, at, transaction, task.reply)
  }
}

/**
 * The same without generators, which cost more than most of these entries. Null: the entry needs the store, is refused, or is
 * not a simple one. Nothing has happened then. The result is never a long command.
 */
export function workTransactionAtOnce(
  machine: Machine,
  overlay: Overlay,
  at: CommittedEntry,
  transaction: TransactionEntry,
): Worked | null {
  const { task } = transaction
  if (task.kind === 'refuse' || machine.applying !== 0) return null
  const entry = openEntry(machine, overlay, stampOf(task))
  if (task.kind === 'note') return done(entry, at, transaction, task.reply)
  if (task.work.kind !== 'op') return null
  const { op } = task.work
  const view = commandView(machine, overlay, null)
  if (task.kind === 'carryOut')
    return writePutsNow(entry, view, op, task.branches) ? done(entry, at, transaction, task.reply) : null
  const judgement = isSurelyAllowed(machine, at, op) ? judgeOpNow(judgedShard(machine, view), op) : null
  return judgement === null ? null : done(entry, at, transaction, task.reply(judgement))
}

function isSurelyAllowed(machine: Machine, at: CommittedEntry, op: Op): boolean {
  const { authRevision, writable } = at.header ?? commandHeader(at.data)
  return (
    writable === undefined &&
    passesFence(machine.authFence, authRevision) &&
    guardRefusal(machine, { kind: 'write', op }) === null
  )
}

const stampOf = (task: TransactionTask): Revision | null => (task.kind === 'carryOut' ? task.revision : null)

const refused = (entry: EntryWrites, at: CommittedEntry, error: KvError): Worked => ({
  entry,
  show: () => finish(entry, at, { error }),
})

/** `learn`: what becomes of the state when the entry is shown. */
function done(
  entry: EntryWrites,
  { index, term }: CommittedEntry,
  { task, remembered, keep, commit }: TransactionEntry,
  reply: Reply,
  learn: (() => void) | null = null,
): Worked {
  const { machine, overlay } = entry
  if (isFull(entry)) becomeLong(entry)
  // Last, and not for a long command to see: it is carried out again from what was remembered before it.
  const show = (): Applied => {
    if (remembered !== null) writeRevisions(entry, remembered)
    learn?.()
    commit()
    if (keep !== undefined) addToSum(entry, keepAnswer(machine, overlay, keep.tag, keep.reply))
    return finish(entry, { index, term, stamp: stampOf(task) }, { reply })
  }
  return { entry, show }
}

function judgedShard(machine: Machine, view: View): JudgedShard {
  const { revision, compactRevision, range, leases } = machine
  return { view, revision, compactRevision, range, hasLease: id => leases.has(id), home: isHome(machine) }
}

function* workPart(
  entry: EntryWrites,
  view: View,
  { work, branches }: Extract<TransactionTask, { kind: 'carryOut' }>,
): Step<(() => void) | null> {
  if (work.kind === 'revoke') return yield* endLease(entry, view, work.lease)
  if (work.kind === 'lend') {
    if (isHome(entry.machine)) return attachElsewhere(entry, [work.lease], [work.range])
    return work.session === null ? null : openSession(entry, work.session, work.lease)
  }
  yield* writePart(entry, view, work.op, branches)
  if (work.kind === 'op' || !isHome(entry.machine)) return null
  return attachElsewhere(entry, work.leases, work.ranges)
}

/** What would refuse a plain write refuses the prepare: what follows it can be refused no more. */
function* refusedPrepare(
  machine: Machine,
  view: View,
  at: CommittedEntry,
  work: TransactionWork,
): Step<KvError | null> {
  const { authRevision, writable } = at.header ?? commandHeader(at.data)
  if (!passesFence(machine.authFence, authRevision)) return refuse('authOutdated').error
  if (work.kind === 'lend') return null
  const command: ShardCommand =
    work.kind === 'revoke' ? { kind: 'leaseRevoke', id: work.lease } : { kind: 'write', op: work.op }
  const attached = writable === undefined ? null : yield* checkAttached(machine, view, command, writable)
  return attached ?? guardRefusal(machine, command)
}

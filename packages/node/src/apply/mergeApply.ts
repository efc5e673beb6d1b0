import {
  assert,
  refuse,
  type AbsorbCommand,
  type Entry,
  type MergeCommand,
  type Revision,
} from '@kvorum/model'
import {
  applyAbsorb,
  applyRefused,
  applyRevisions,
  applyWiden,
  leasesToWiden,
  type Applied,
  type Machine,
  type Overlay,
} from '@kvorum/machine'
import { encodeRevisions, freeze, isLeaseEnding, mayAbsorb } from '@kvorum/placement'
import type { Pending } from '../state/applying.js'
import type { GroupMachine } from '../state/groupMachine.js'

/** The entries of a merge. Whether one takes effect follows from the replicated state of its own shard alone. */

/** The command, if this entry absorbs a shard. The caller then has to give it that shard, frozen, as `pending.right`. */
export function absorbing({ shard, revisions }: GroupMachine, pending: Pending): AbsorbCommand | null {
  const command = pending.put === null ? pending.command : null
  if (command?.kind !== 'absorb' || shard === null || pending.header?.stamp === undefined) return null
  return shard.epoch < command.epoch && mayAbsorb(revisions.transactions) ? command : null
}

/** What is refused may be proposed again. Null: done, and there is nothing more to say. */
export function applyMergeEntry(
  machine: GroupMachine,
  overlay: Overlay,
  pending: Pending,
  command: MergeCommand,
): Applied | null {
  const { entry, right } = pending
  const shard = machine.shard!
  const busy = (): Applied => applyRefused(shard, overlay, entry, refuse('shardBusy').error)
  switch (command.kind) {
    case 'freeze':
      return freezes(machine, overlay, entry, command.compacted) ? null : busy()
    case 'absorb':
      if (absorbing(machine, pending) === null) return busy()
      assert(right !== null, () => `shard ${command.right} is absorbed without its state`)
      return applyAbsorb(shard, overlay, entry, right, command.epoch)
    case 'widenSessions': {
      // An end that is prepared asks only about the ranges that it knew.
      const isEnding = leasesToWiden(shard, command.range).some(lease =>
        isLeaseEnding(machine.revisions.transactions, lease),
      )
      return isEnding ? busy() : applyWiden(shard, overlay, entry, command.range)
    }
  }
}

function freezes(machine: GroupMachine, overlay: Overlay, entry: Entry, compacted: Revision): boolean {
  const shard: Machine = machine.shard!
  const transactions = freeze(machine.revisions.transactions)
  if (transactions === null || shard.compactRevision !== compacted || shard.reclaimed !== compacted)
    return false
  machine.revisions = { ...machine.revisions, transactions }
  applyRevisions(shard, overlay, entry, encodeRevisions(machine.revisions))
  return true
}

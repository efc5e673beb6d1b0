import {
  assert,
  EMPTY,
  isLendable,
  rangesFrom,
  rangesOverlap,
  type Epoch,
  type KeyRange,
  type KvError,
  type LeaseId,
} from '@kvorum/model'
import { attachElsewhere, isHome, isKnown } from '../leases/leaseEnd.js'
import { overlayDropLate, type Overlay } from '../rows/overlay.js'
import { groupKey, historyStart, sessionKey, sessionReplyKey } from '../rows/rowKeys.js'
import { addToSum, openEntry, write, type EntryWrites } from '../state/entryWrites.js'
import { leaseRow, purgeRow } from '../state/groupRows.js'
import { dropLateRows } from '../state/keepAnswer.js'
import type { Machine, Purge } from '../state/machine.js'
import { replyRow, sessionRow } from '../state/sessionRows.js'
import { addSession, keepReply, type Session } from '../state/sessions.js'
import { finish, type Applied, type CommittedEntry } from './apply.js'

/**
 * A merge is one entry in the left shard's log. Data rows contain no shard id, so they stay where they are. The right
 * shard's group rows are deleted in the same step of the overlay, so a restart finds either two shards or one.
 */
type At = Omit<CommittedEntry, 'data'>

const DONE = { reply: { kind: 'done' } } as const

/** Takes from `right` only what cannot change once it is frozen, since replicas are at different places in its log. */
export function applyAbsorb(
  machine: Machine,
  overlay: Overlay,
  at: At,
  right: Machine,
  epoch: Epoch,
): Applied {
  assert(
    machine.compactRevision === right.compactRevision && machine.reclaimed === right.reclaimed,
    () => `shards ${machine.group} and ${right.group} are compacted to different revisions`,
  )
  const entry = openEntry(machine, overlay)
  machine.range = { start: machine.range.start, end: right.range.end }
  machine.epoch = epoch
  machine.revision = Math.max(machine.revision, right.revision)
  machine.logicalBytes += right.logicalBytes
  machine.keys += right.keys
  machine.reclaimedBytes = 0
  machine.purge = purgeOfBoth(machine, right)
  const purge = purgeRow(machine, machine.purge)
  write(entry, purge.key, purge.value)
  addToSum(entry, right.group)
  for (const session of right.sessions.byId.values()) takeSession(entry, session)
  bringLeasesHome(entry)
  eraseGroup(entry, right)
  return finish(entry, at, DONE)
}

/** Either may still have compacted rows to remove here. They were counted before the merge. */
function purgeOfBoth(left: Machine, right: Machine): Purge {
  const target = left.compactRevision
  const isDone = [left, right].every(({ purge }) => purge.cursor.length === 0 && purge.target === target)
  return { target, cursor: isDone ? EMPTY : historyStart(0), counted: historyStart(target + 1), freed: 0 }
}

/**
 * A write that the right shard applied may be retried, so its saved response is taken over. Responses that the left shard
 * already has stay until the session's next write here, even if they are acknowledged, and count towards the shard's
 * limit.
 */
function takeSession(entry: EntryWrites, { id, lease, acknowledgedBelow, replies }: Session): void {
  const { machine } = entry
  const { sessions } = machine
  // A session that the home does not have is over.
  if (isHome(machine) && !sessions.byId.has(id)) return
  const session = sessions.byId.get(id) ?? addSession(sessions, id, lease)
  session.acknowledgedBelow = Math.max(session.acknowledgedBelow, acknowledgedBelow)
  const rows = [sessionRow(machine, session)]
  for (const [sequence, reply] of replies) {
    if (session.replies.has(sequence) || sequence < session.acknowledgedBelow) continue
    keepReply(sessions, session, sequence, reply)
    rows.push(replyRow(machine, session, sequence, reply))
  }
  for (const { key, value, crc } of rows) {
    write(entry, key, value)
    addToSum(entry, crc)
  }
}

/** What the home has absorbed is no longer elsewhere. */
function bringLeasesHome(entry: EntryWrites): void {
  const { machine } = entry
  for (const { id, ttl, elsewhere: before = [] } of machine.leases.values()) {
    if (!before.some(range => rangesOverlap(range, machine.range))) continue
    const elsewhere = rangesFrom(before, machine.range.end)
    const lease = elsewhere.length === 0 ? { id, ttl } : { id, ttl, elsewhere }
    const row = leaseRow(machine, lease)
    write(entry, row.write.key, row.write.value)
    addToSum(entry, row.crc)
    machine.leases.set(id, lease)
  }
}

function eraseGroup(entry: EntryWrites, right: Machine): void {
  const { group, sessions } = right
  overlayDropLate(entry.overlay, right)
  overlayDropLate(entry.overlay, right.revisions)
  for (const name of ['meta', 'config', 'purge', 'revisions', 'authFence', 'guard'] as const)
    write(entry, groupKey(group, name), null)
  for (const session of sessions.byId.values()) {
    dropLateRows(entry.overlay, session)
    write(entry, sessionKey(group, session.id), null)
    for (const sequence of session.replies.keys())
      write(entry, sessionReplyKey(group, session.id, sequence), null)
  }
}

/** Leases whose sessions may be in the merged shard, while their home knows only a part of its range. */
export function leasesToWiden({ sessions, leases, range: own }: Machine, merged: KeyRange): LeaseId[] {
  const ranges = rangesFrom([merged], own.end)
  return [...sessions.byId.values()].flatMap(session => {
    const lease = isLendable(session.id) ? leases.get(session.lease) : undefined
    const isThere = lease?.elsewhere?.some(range => rangesOverlap(range, merged)) === true
    return isThere && !isKnown(lease, ranges) ? [lease.id] : []
  })
}

/** A later split gives the sessions to both halves, wherever it cuts. The home must ask both when one ends. */
export function applyWiden(machine: Machine, overlay: Overlay, at: At, merged: KeyRange): Applied {
  const entry = openEntry(machine, overlay)
  const commit = attachElsewhere(
    entry,
    leasesToWiden(machine, merged),
    rangesFrom([merged], machine.range.end),
  )
  return finish(entry, at, { ...DONE, commit })
}

/** An entry that the node has refused. It only advances the applied index. */
export const applyRefused = (machine: Machine, overlay: Overlay, at: At, error: KvError): Applied =>
  finish(openEntry(machine, overlay), at, { error })

import {
  assert,
  type AuthFence,
  EMPTY,
  type Guard,
  type Index,
  type KeyValue,
  type LeaseId,
  NO_LEASE,
  type Revision,
  type StoreWrite,
  type Term,
  toKeyString,
} from '@kvorum/model'
import { createReader } from '../reads/reader.js'
import type { NumberedChange } from '../reads/versions.js'
import { type Overlay, overlayPut, overlaySnapshot } from '../rows/overlay.js'
import { decodeCurrent, encodeCurrent, encodeHistory, encodePast, encodeTombstone } from '../rows/record.js'
import { attachmentKey, currentKey, historyKey, historyStart, pastKey } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import { getRows } from '../rows/view.js'
import { chainDigest } from '../state/digest.js'
import { chargeOf } from '../state/entryWrites.js'
import { authFenceRow, configRow, guardRow, leaseRow, metaRow, purgeRow } from '../state/groupRows.js'
import { createMachine, type Lease, type Machine, type MachineOptions } from '../state/machine.js'
import { versionCharge } from '../state/quota.js'
import { type Deletion, earlierDeletions, type Replaced } from './earlierDeletions.js'

/**
 * Builds a shard's rows anew from a backup: what `versions.ts` says in the order in which it was written, old
 * versions before changes. Every replica that restores the same backup gets the same rows and the same digest.
 *
 *     beginRestore -> restoreChanges ... -> finishRestore, the overlay being written to the store in between
 */
export interface Restore {
  readonly machine: Machine
  readonly overlay: Overlay
  /** Of the last change. */
  revision: Revision
  sub: number
  /** Keys that this revision has deleted, if it is in the history: all that the changes at hand may put again. */
  deleted: Map<string, Deletion>
  /** As for an entry's digest. */
  sum: number
  /** How many keys each lease has that the backup does not know; null: such keys stay without one. */
  readonly lost: Map<LeaseId, number> | null
  readonly lostLeaseTtl: number
}

export interface RestoreOptions extends MachineOptions {
  /** Of the backup: versions that ended at or before it are left out. */
  readonly compactRevision: Revision
  readonly leases: readonly Lease[]
  /**
   * Seconds for leases that keys have and the backup does not: it tells the leases of a later moment. Absent: the keys stay
   * without a lease.
   */
  readonly lostLeaseTtl?: number
  /** What the users and roles that are restored beside it demand. */
  readonly authFence?: AuthFence
  /** What the alarms that are restored beside it refuse, before a leader says so. */
  readonly guard?: Guard
}

export function beginRestore(overlay: Overlay, options: RestoreOptions): Restore {
  const machine = createMachine(options)
  machine.compactRevision = options.compactRevision
  const { lostLeaseTtl = 0 } = options
  const lost = lostLeaseTtl > 0 ? new Map<LeaseId, number>() : null
  const restore: Restore = {
    machine,
    overlay,
    revision: 0,
    sub: -1,
    deleted: new Map(),
    sum: 0,
    lost,
    lostLeaseTtl,
  }
  if (options.authFence !== undefined) {
    machine.authFence = options.authFence
    const { write, crc } = authFenceRow(machine, options.authFence)
    put(restore, write, crc)
  }
  if (options.guard !== undefined) {
    machine.guard = options.guard
    const { write, crc } = guardRow(machine, options.guard)
    put(restore, write, crc)
  }
  for (const lease of options.leases) {
    machine.leases.set(lease.id, lease)
    const { write, crc } = leaseRow(machine, lease)
    put(restore, write, crc)
  }
  return restore
}

/** The end of the sentence says what cannot be: the backup contradicts itself. */
export type RestoreProblem = { readonly ok: false; readonly reason: string }

/** Takes changes in ascending order of (revision, sub). */
export function* restoreChanges(
  restore: Restore,
  changes: readonly NumberedChange[],
): Step<{ readonly ok: true } | RestoreProblem> {
  const { machine, overlay } = restore
  const { view } = createReader(machine, overlaySnapshot(overlay))
  const rowKeys = changes.map(({ kv }) => currentKey(kv.key))
  const rows = yield* getRows(view, rowKeys)
  const continued = changes.filter(({ revision, kind }) => revision === restore.revision && kind === 'put')
  restore.deleted = yield* earlierDeletions(
    view,
    restore.revision,
    continued.map(({ kv }) => kv.key),
  )
  const latest = new Map<string, KeyValue | null>()
  for (const [i, change] of changes.entries()) {
    const name = toKeyString(change.kv.key)
    let old = latest.get(name)
    if (old === undefined) {
      const row = rows[i] ?? null
      old = row === null ? null : decodeCurrent(machine.checksum, rowKeys[i]!, change.kv.key, row)
    }
    const problem = problemOf(restore, change, old)
    if (problem !== null) return { ok: false, reason: problem }
    if (change.revision !== restore.revision) restore.deleted.clear()
    restore.revision = change.revision
    restore.sub = change.sub
    latest.set(name, change.kind === 'put' ? restorePut(restore, change, old) : null)
    if (change.kind === 'delete') restoreDelete(restore, change, old)
  }
  return { ok: true }
}

function problemOf(restore: Restore, change: NumberedChange, old: KeyValue | null): string | null {
  const { revision, sub, kind, kv } = change
  const where = `revision ${revision}`
  if (revision < restore.revision || (revision === restore.revision && sub <= restore.sub))
    return `${where} does not follow ${restore.revision}`
  if (old !== null && old.mod >= revision) return `${where} changes a key twice`
  const compacted = revision <= restore.machine.compactRevision
  if (kind === 'delete') return old === null && !compacted ? `${where} deletes a key that is not there` : null
  if (kv.mod !== revision) return `${where} holds a key of revision ${kv.mod}`
  // Also in place of an older version; see `takeBackDeletion`.
  const isNew = kv.version === 1 && kv.create === revision
  const follows =
    isNew || (old === null ? compacted : kv.version === old.version + 1 && kv.create === old.create)
  const possible = kv.version >= 1 && kv.create >= 1 && kv.create <= revision
  return follows && possible ? null : `${where} holds a version of a key that does not follow the one before`
}

const put = (restore: Restore, write: StoreWrite, crc = 0): void => {
  overlayPut(restore.overlay, write)
  restore.sum = (restore.sum + crc) >>> 0
}

/** The version as it is now stored. */
function restorePut(restore: Restore, change: NumberedChange, old: KeyValue | null): KeyValue {
  const { machine } = restore
  const { revision, sub } = change
  retire(restore, revision, old)
  const kv = sub > 0 ? { ...change.kv, sub } : change.kv
  const key = currentKey(kv.key)
  const { value, crc } = encodeCurrent(machine.checksum, key, kv)
  put(restore, { key, value }, crc)
  machine.logicalBytes += chargeOf(kv)
  if (old === null) machine.keys++
  if (machine.leases.has(kv.lease) || countLost(restore, kv.lease, 1)) {
    put(restore, { key: attachmentKey(kv.lease, kv.key), value: EMPTY })
  }
  remember(restore, change, takeBackDeletion(restore, change) ?? replacedBy(restore, revision, old))
  return kv
}

/**
 * etcd lets some transactions delete a key and put it again. Here a key has one change in a revision, so the put takes the place of
 * both. The deletion's tombstone would be in the same row as the put's version, and its compaction would remove that.
 */
function takeBackDeletion(restore: Restore, { revision, kv }: NumberedChange): Replaced | null {
  const { machine, deleted } = restore
  const deletion = deleted.get(toKeyString(kv.key))
  if (deletion === undefined) return null
  put(restore, { key: pastKey(kv.key, revision), value: null })
  put(restore, { key: historyKey(revision, deletion.sub, kv.key), value: null })
  if (revision > machine.compactRevision) machine.logicalBytes -= versionCharge(kv.key.length, 0)
  return deletion.replaced
}

function restoreDelete(restore: Restore, change: NumberedChange, old: KeyValue | null): void {
  const { machine } = restore
  const { revision, kv } = change
  if (old !== null) {
    put(restore, { key: currentKey(kv.key), value: null })
    machine.keys--
  }
  retire(restore, revision, old)
  if (revision < machine.compactRevision) return
  const key = pastKey(kv.key, revision)
  const { value, crc } = encodeTombstone(machine.checksum, key, kv.key, revision)
  put(restore, { key, value }, crc)
  // One at the compact revision has been given back with it, as after any other compaction.
  if (revision > machine.compactRevision) machine.logicalBytes += versionCharge(kv.key.length, 0)
  const replaced = replacedBy(restore, revision, old)
  restore.deleted.set(toKeyString(kv.key), { sub: change.sub, replaced })
  remember(restore, change, replaced)
}

/** What was replaced at or below the compact revision cannot be read any more. */
function retire(restore: Restore, revision: Revision, old: KeyValue | null): void {
  if (old === null) return
  const { machine } = restore
  if (old.lease !== NO_LEASE) {
    put(restore, { key: attachmentKey(old.lease, old.key), value: null })
    countLost(restore, old.lease, -1)
  }
  if (revision <= machine.compactRevision) {
    machine.logicalBytes -= chargeOf(old)
    return
  }
  const key = pastKey(old.key, old.mod)
  const { value, crc } = encodePast(machine.checksum, key, old, revision)
  put(restore, { key, value }, crc)
}

/** As after a compaction: a watch may begin at the compact revision, and not before. */
function remember(restore: Restore, { revision, sub, kind, kv }: NumberedChange, replaced: Replaced): void {
  const { checksum, compactRevision } = restore.machine
  if (revision < compactRevision) return
  const key = historyKey(revision, sub, kv.key)
  put(restore, { key, value: encodeHistory(checksum, key, { kind, ...replaced }) })
}

const replacedBy = ({ machine }: Restore, revision: Revision, old: KeyValue | null): Replaced =>
  old === null || revision === machine.compactRevision
    ? { prev: 0, prevBytes: 0 }
    : { prev: old.mod, prevBytes: chargeOf(old) }

/** False: the lease is there, or nobody wants to know. */
function countLost({ machine, lost }: Restore, lease: LeaseId, keys: number): boolean {
  if (lost === null || lease === NO_LEASE || machine.leases.has(lease)) return false
  lost.set(lease, (lost.get(lease) ?? 0) + keys)
  return true
}

/** Clients that still hold them renew them; the others' keys go with them. */
function grantLost(restore: Restore): void {
  const { machine, lost, lostLeaseTtl: ttl } = restore
  for (const [id, keys] of lost ?? []) {
    if (keys === 0) continue
    const lease = { id, ttl }
    machine.leases.set(id, lease)
    const { write, crc } = leaseRow(machine, lease)
    put(restore, write, crc)
  }
}

export interface RestoredAt {
  /** At least that of the last change. */
  readonly revision: Revision
  /** Everything before `revision` is to be compacted: clients that knew the old cluster must begin anew. */
  readonly compacted: boolean
  /** The log begins behind this entry. */
  readonly index: Index
  readonly term: Term
  readonly config: Uint8Array
}

/** The rows of the group itself. */
export function finishRestore(restore: Restore, at: RestoredAt): Machine {
  const { machine, overlay } = restore
  assert(at.revision >= restore.revision, () => 'a restored shard is not older than its rows')
  grantLost(restore)
  machine.revision = at.revision
  // What is compacted here is still there, and goes like after any other compaction.
  const { compactRevision } = machine
  const counted = compactRevision > 0 ? historyStart(compactRevision + 1) : EMPTY
  machine.purge = { ...machine.purge, target: compactRevision, counted }
  if (at.compacted) {
    const cursor = historyStart(machine.compactRevision)
    machine.purge = { ...machine.purge, target: at.revision, cursor }
    machine.compactRevision = at.revision
  }
  machine.applied = at.index
  machine.appliedTerm = at.term
  machine.config = at.config
  machine.configIndex = at.index
  machine.digest = chainDigest(machine, false, restore.sum)
  for (const write of [metaRow(machine), configRow(machine), purgeRow(machine, machine.purge)]) {
    overlayPut(overlay, write)
  }
  return machine
}

/** Where the shard stands once more has been applied than its backup held. Nothing may have been applied elsewhere. */
export function moveRestored(
  machine: Machine,
  overlay: Overlay,
  { revision, index, term }: Pick<RestoredAt, 'revision' | 'index' | 'term'>,
): void {
  assert(revision >= machine.revision, () => 'a restored shard does not go back')
  machine.revision = revision
  machine.applied = index
  machine.appliedTerm = term
  machine.configIndex = index
  for (const write of [metaRow(machine), configRow(machine)]) overlayPut(overlay, write)
}

import {
  type Checksum,
  type CommandHeader,
  decodeWork,
  equalBytes,
  intersectRanges,
  isEmptyRange,
  isPoint,
  type KeyRange,
  type LeaseId,
  leasesOf,
  type Op,
  type PlainPut,
  rangeContains,
  type ShardCommand,
  type StoreAnswer,
  type StoreNeed,
  type StoreScan,
  toKeyString,
  isOperation,
  type TransactionWork,
} from '@kvorum/model'
import { attachmentScan } from '../leases/attachments.js'
import { firstScan } from '../reads/visible.js'
import { type Overlay, overlayKeep, overlayKnows } from '../rows/overlay.js'
import { attachmentRows, currentKey, TABLES } from '../rows/rowKeys.js'
import { checkSeal } from '../rows/seal.js'
import { NO_NEED, type Step } from '../rows/step.js'
import type { Machine } from '../state/machine.js'

/**
 * What the command will probably ask for first, so that one fetch can serve many entries. Only a hint: the
 * command asks for what is missing, and looks at the layers itself. `work`: of a prepare, if the caller has decoded it already.
 */
export function prefetch(
  machine: Machine,
  command: ShardCommand,
  header: CommandHeader | null = null,
  work: TransactionWork | null = command.kind === 'prepare' ? decodeWork(command.prepare.work) : null,
): StoreNeed {
  const need = work === null ? commandNeeds(machine, command) : workNeeds(machine, work)
  if (header?.writable === undefined) return need
  // The user's permissions are checked against all keys of these leases.
  const scans = leasesAttachedBy(command, work)
    .slice(0, SCANS_MAX)
    .flatMap(lease => attachmentsOf(machine, lease).scans)
  return { gets: need.gets, scans: [...need.scans, ...scans] }
}

function leasesAttachedBy(command: ShardCommand, work: TransactionWork | null): readonly LeaseId[] {
  if (command.kind === 'write') return [...leasesOf(command.op)]
  return work?.kind === 'attach' ? work.leases : []
}

function commandNeeds(machine: Machine, command: ShardCommand): StoreNeed {
  switch (command.kind) {
    case 'write':
      return footprintOf(command.op, machine.range, true)
    case 'leaseRevoke':
      return attachmentsOf(machine, command.id)
    case 'compact':
    case 'leaseGrant':
    case 'sessionOpen':
    case 'authFence':
    case 'publish':
    case 'guard':
    case 'reclaim':
    case 'recount':
    case 'endDense':
    case 'nextLevel':
    case 'split':
    case 'freeze':
    case 'absorb':
    case 'widenSessions':
    case 'prepare':
    case 'decide':
    case 'end':
    case 'forget':
      return NO_NEED
  }
}

export function notInMemory(overlay: Overlay, need: StoreNeed): StoreNeed {
  const { gets, scans } = need
  return gets.length === 0 ? need : { gets: gets.filter(key => !overlayKnows(overlay, key)), scans }
}

/** The same for a put that may be carried out at once: nothing, where its key is in memory. */
export function prefetchPut(overlay: Overlay, { data, keyStart, keyEnd }: PlainPut): StoreNeed {
  const key = currentKey(data.subarray(keyStart, keyEnd))
  return overlayKnows(overlay, key) ? NO_NEED : { gets: [key], scans: [] }
}

/**
 * Versions that the store had at a moment from which all layers are still there: commands that come next need not fetch them.
 * Throws where one is damaged.
 */
export function keepRows(overlay: Overlay, checksum: Checksum, need: StoreNeed, answer: StoreAnswer): void {
  for (const [at, key] of need.gets.entries()) {
    if (key[0] !== TABLES.current) continue
    const row = answer.values[at] ?? null
    if (row !== null) checkSeal(checksum, key, row)
    overlayKeep(overlay, key, row)
  }
}

/** Carries out a read of the store as it is now, and keeps the versions that it fetched. */
export function* keepingRows<Result>(overlay: Overlay, checksum: Checksum, step: Step<Result>): Step<Result> {
  const { dropped } = overlay
  let state = step.next()
  while (state.done !== true) {
    const answer = yield state.value
    // A layer that the store was still to have may have newer ones, and nobody would see it in front of them.
    if (overlay.dropped === dropped) keepRows(overlay, checksum, state.value, answer)
    state = step.next(answer)
  }
  return state.value
}

const attachmentsOf = (machine: Machine, lease: LeaseId): StoreNeed => ({
  gets: [],
  scans: [attachmentScan(attachmentRows(machine.range, lease))],
})

function workNeeds(machine: Machine, work: TransactionWork): StoreNeed {
  // Its ranges are read later, and by one replica only.
  if (isOperation(work)) return footprintOf(work.op, machine.range, false)
  return work.kind === 'revoke' ? attachmentsOf(machine, work.lease) : NO_NEED
}

/** A transaction over several shards names the keys of all. Damage in another shard's rows must not stop this one. */
function footprintOf(op: Op, own: KeyRange, withReads: boolean): StoreNeed {
  if (op.kind === 'put')
    return rangeContains(own, op.key) ? { gets: [currentKey(op.key)], scans: [] } : NO_NEED
  const footprint: Footprint = { own, withReads, seen: null, gets: [], scans: [] }
  addOp(footprint, op)
  return { gets: footprint.gets, scans: footprint.scans }
}

interface Footprint {
  readonly own: KeyRange
  readonly withReads: boolean
  /** `gets` as strings, once they are too many to search. */
  seen: Set<string> | null
  readonly gets: Uint8Array[]
  readonly scans: StoreScan[]
}

/** More scans than this are left to the command, one after the other. */
const SCANS_MAX = 4

function addOp(footprint: Footprint, op: Op): void {
  switch (op.kind) {
    case 'put':
      return addKey(footprint, op.key)
    case 'delete':
      return addRange(footprint, op.range)
    case 'range':
      if (footprint.withReads && op.revision === 0 && !op.countOnly && op.order !== 'descend')
        addRange(footprint, op.range)
      return
    case 'txn':
      for (const { range } of op.compares) addRange(footprint, range)
      for (const nested of op.success) addOp(footprint, nested)
      for (const nested of op.failure) addOp(footprint, nested)
  }
}

function addKey(footprint: Footprint, key: Uint8Array): void {
  if (!rangeContains(footprint.own, key)) return
  const row = currentKey(key)
  if (isNew(footprint, row)) footprint.gets.push(row)
}

const SEARCHED_MAX = 8

function isNew(footprint: Footprint, row: Uint8Array): boolean {
  const { gets } = footprint
  if (gets.length < SEARCHED_MAX) return !gets.some(other => equalBytes(other, row))
  const seen = (footprint.seen ??= new Set(gets.map(toKeyString)))
  return seen.add(toKeyString(row)).size > gets.length
}

function addRange(footprint: Footprint, range: KeyRange): void {
  if (isPoint(range)) return addKey(footprint, range.start)
  const piece = intersectRanges(range, footprint.own)
  if (!isEmptyRange(piece) && footprint.scans.length < SCANS_MAX)
    footprint.scans.push(firstScan(TABLES.current, piece, false))
}

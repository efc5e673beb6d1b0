import { assert, unreachable, putU32 } from '@kvorum/model'
import type { DiskOp } from '../disk.js'
import type { DiskCipher } from '../encryption/cipher.js'
import {
  crcOf,
  encodeSegmentHeader,
  PAYLOAD_BYTES_MAX,
  putU64,
  RECORD_HEADER_BYTES,
  RECORD_KINDS,
  RECORD_OVERHEAD_BYTES,
  SEGMENT_HEADER_BYTES,
  SEGMENT_OFFSET_MAX,
  segmentName,
  segmentSalt,
} from './format.js'
import type { RecordKind } from './format.js'
import { putWritten, writtenAs } from './encryptedEntries.js'
import { BEGIN_BYTES, COVER_BYTES, itemGroup } from './items.js'
import type { LogItem } from './items.js'
import { isSmall, paddingLeft, removePadding, zerosAfter } from './padding.js'
import type { LogEffect, LogState, Planned, SegmentNames } from './state.js'
import { applyEffect, currentSegment } from './state.js'

/**
 * One batch: one write, one sync. Before them goes whatever an abandoned batch left behind, and a new segment
 * where the current one is full: it is created, its header synced and its name synced before a record is
 * written to it, so that records behind a damaged header prove that the header was once whole.
 */
export interface BatchPlan {
  readonly items: readonly LogItem[]
  /** Runs after the sync. */
  readonly after: readonly DiskOp[]
  readonly removedBelow: number | null
}

/** Where the next record goes, while a batch is encoded. */
interface Cursor {
  readonly bytes: Buffer
  readonly segment: number
  readonly file: string
  readonly start: number
  readonly salt: number
  /** At the end of `bytes`. */
  readonly zeros: number
  at: number
  nextRecord: number
  chain: number
}

const SCRATCH_BYTES_MAX = 4 * 1024 * 1024

export function writeBatch(log: LogState, plan: BatchPlan): DiskOp[] {
  assertIdle(log)
  const size = plan.items.reduce(
    (sum, item) => sum + RECORD_OVERHEAD_BYTES + writtenAs(item, log.options.cipher).length,
    0,
  )
  const total = size + RECORD_OVERHEAD_BYTES + BEGIN_BYTES
  const target = targetSegment(log, total)
  const cursor = openCursor(log, target, total, target.roll ? 0 : zerosAfter(log, target.offset, total))
  putBegin(cursor, size, plan.items.length)
  const effects = plan.items.map(item => putItem(cursor, item, log.options.cipher))
  log.planned = plannedAt(log, cursor, target, effects, false, plan.removedBelow)
  return opsOf(log, target, cursor, plan.after)
}

/** The record that a log writes when it falls idle, so that its last batch is known to have been synced. The padding goes. */
export function writeCover(log: LogState): DiskOp[] {
  assertIdle(log)
  const size = RECORD_OVERHEAD_BYTES + COVER_BYTES
  const target = targetSegment(log, size)
  const cursor = openCursor(log, target, size, 0)
  const offset = cursor.start
  putRecord(cursor, 'cover', 0, COVER_BYTES, at => putWatermark(cursor, at, offset, COVER_BYTES))
  log.planned = plannedAt(log, cursor, target, [], true, null)
  const padding = target.roll ? null : paddingLeft(log, cursor.file, offset + size, 0)
  return opsOf(log, target, cursor, removePadding(padding))
}

/** All operations of the last plan have succeeded. */
export function confirm(log: LogState): void {
  const { planned } = log
  assert(planned !== null, () => 'there is no planned write to confirm')
  for (const effect of planned.effects) applyEffect(log, effect)
  if (planned.roll !== null) log.segments.push({ ...planned.roll })
  if (planned.end !== null) {
    log.segments.at(-1)!.bytes = planned.end.bytes
    log.nextRecord = planned.end.nextRecord
    log.chain = planned.end.chain
    log.padding = planned.end.padding
    log.smallBatches = planned.end.smallBatches
    log.covered = planned.covered
  }
  const { removedBelow } = planned
  if (removedBelow !== null) log.segments = log.segments.filter(({ number }) => number >= removedBelow)
  if (planned.reserve !== null) log.reserve = planned.reserve
  log.planned = null
  log.cleanup = []
}

/**
 * The last plan failed before anything of it was claimed durable (no space; see isNoSpace): nothing of it
 * counts. What it left on disk is cut off by the next plan, before that writes at the same place.
 */
export function abandon(log: LogState): void {
  const { planned } = log
  assert(planned !== null, () => 'there is no planned write to abandon')
  log.cleanup = mergeCleanup(log.cleanup, planned.cleanup)
  log.smallBatches = 0
  log.planned = null
}

function mergeCleanup(older: readonly DiskOp[], newer: readonly DiskOp[]): DiskOp[] {
  const seen = new Set(older.map(op => JSON.stringify(op)))
  return [...older, ...newer.filter(op => !seen.has(JSON.stringify(op)))]
}

function assertIdle(log: LogState): void {
  assert(log.planned === null, () => 'the last plan is neither confirmed nor abandoned')
}

interface Target {
  readonly segment: number
  readonly offset: number
  readonly chain: number
  readonly roll: boolean
  readonly ops: readonly DiskOp[]
}

function targetSegment(log: LogState, size: number): Target {
  const current = log.segments.at(-1)
  const full =
    current === undefined ||
    (current.bytes > SEGMENT_HEADER_BYTES && current.bytes + size > log.options.segmentBytes)
  if (!full) return { segment: current.number, offset: current.bytes, chain: log.chain, roll: false, ops: [] }
  const segment = currentSegment(log) + 1
  // The very first record continues a checksum that is this log's own.
  const chain = current === undefined ? segmentSalt(log.identity, segment) : log.chain
  const header = encodeSegmentHeader({
    identity: log.identity,
    segment,
    firstRecord: log.nextRecord,
    chain,
  })
  const file = segmentName(segment)
  const ops: DiskOp[] = [
    ...removePadding(log.padding),
    { kind: 'create', file },
    { kind: 'write', file, offset: 0, chunks: [header] },
    { kind: 'sync', file },
    { kind: 'syncDirectory' },
  ]
  return { segment, offset: SEGMENT_HEADER_BYTES, chain, roll: true, ops }
}

function openCursor(log: LogState, target: Target, size: number, zeros: number): Cursor {
  assert(target.offset + size <= SEGMENT_OFFSET_MAX, () => `a batch of ${size} bytes is too large`)
  const { file, salt } = namesOf(log, target.segment)
  const bytes = scratchOf(log, size + zeros)
  if (zeros > 0) bytes.fill(0, size)
  return {
    bytes,
    zeros,
    file,
    segment: target.segment,
    start: target.offset,
    salt,
    at: 0,
    nextRecord: log.nextRecord,
    chain: target.chain,
  }
}

function namesOf(log: LogState, segment: number): SegmentNames {
  if (log.names?.segment !== segment)
    log.names = { segment, file: segmentName(segment), salt: segmentSalt(log.identity, segment) }
  return log.names
}

/** One buffer serves all batches, because only one is under way; a very large one is not kept. */
function scratchOf(log: LogState, size: number): Buffer {
  if (size > SCRATCH_BYTES_MAX) return Buffer.allocUnsafeSlow(size)
  if (log.scratch.length < size) log.scratch = Buffer.allocUnsafeSlow(Math.max(size * 2, 64 * 1024))
  return log.scratch.subarray(0, size)
}

function plannedAt(
  log: LogState,
  cursor: Cursor,
  target: Target,
  effects: readonly LogEffect[],
  covered: boolean,
  removedBelow: number | null,
): Planned {
  const { file, zeros, nextRecord, chain } = cursor
  const bytes = cursor.start + cursor.at
  const padding = covered || target.roll ? null : paddingLeft(log, file, bytes, zeros)
  const smallBatches = !covered && isSmall(log, cursor.at) ? log.smallBatches + 1 : 0
  const cleanup: DiskOp[] = target.roll
    ? [{ kind: 'remove', file }, { kind: 'syncDirectory' }]
    : [
        { kind: 'truncate', file, length: target.offset },
        { kind: 'sync', file },
      ]
  assert(cursor.at + zeros === cursor.bytes.length, () => 'a batch has a different length than computed')
  return {
    effects,
    roll: target.roll ? { number: target.segment, bytes: SEGMENT_HEADER_BYTES } : null,
    end: { bytes, nextRecord, chain, padding, smallBatches },
    covered,
    removedBelow,
    reserve: null,
    cleanup,
  }
}

function opsOf(
  log: LogState,
  target: Target,
  { file, start, bytes }: Cursor,
  after: readonly DiskOp[],
): DiskOp[] {
  const write: DiskOp[] = [
    { kind: 'write', file, offset: start, chunks: [bytes] },
    { kind: 'sync', file },
  ]
  const isAll = log.cleanup.length + target.ops.length + after.length === 0
  return isAll ? write : [...log.cleanup, ...target.ops, ...write, ...after]
}

function putRecord(
  cursor: Cursor,
  kind: RecordKind,
  group: number,
  length: number,
  put: (offset: number) => void,
): void {
  assert(length <= PAYLOAD_BYTES_MAX, () => `a record of ${length} bytes is too large`)
  const { bytes, at } = cursor
  putU64(bytes, at + 4, cursor.nextRecord)
  putU32(bytes, at + 12, RECORD_KINDS[kind] * 2 ** 24)
  putU64(bytes, at + 16, group)
  putU32(bytes, at + 24, length)
  putU32(bytes, at, crcOf(bytes, at + 4, at + RECORD_HEADER_BYTES, cursor.salt))
  const payload = at + RECORD_HEADER_BYTES
  put(payload)
  const end = payload + length
  cursor.chain = crcOf(bytes, at, end, cursor.chain)
  cursor.at = putU32(bytes, end, cursor.chain)
  cursor.nextRecord++
}

function putBegin(cursor: Cursor, size: number, records: number): void {
  const offset = cursor.start
  putRecord(cursor, 'begin', 0, BEGIN_BYTES, at => {
    putU32(cursor.bytes, at + 12, size)
    putU64(cursor.bytes, at + 16, records)
    putWatermark(cursor, at, offset, BEGIN_BYTES)
  })
}

/** Segment and offset that were synced before; then, at the payload's end, a checksum of the payload alone. */
function putWatermark(cursor: Cursor, at: number, offset: number, length: number): void {
  putU64(cursor.bytes, at, cursor.segment)
  putU32(cursor.bytes, at + 8, offset)
  const end = at + length - 4
  putU32(cursor.bytes, end, crcOf(cursor.bytes, at, end, cursor.salt))
}

function putItem(cursor: Cursor, item: LogItem, cipher: DiskCipher | null): LogEffect {
  const { segment, chain } = cursor
  const offset = cursor.start + cursor.at
  const written = writtenAs(item, cipher)
  const { length } = written
  putRecord(cursor, written.kind, itemGroup(item), length, at =>
    putWritten(cursor.bytes, at, item, written, cipher),
  )
  switch (item.kind) {
    case 'hardState':
      return { kind: 'hardState', group: item.group, hardState: item.hardState, segment }
    case 'base':
    case 'boot':
    case 'peer':
      return { ...item, segment }
    case 'admitted':
      return { kind: 'admitted', segment }
    case 'level':
      return { kind: 'level', level: item.level, segment }
    case 'removed':
    case 'purged':
      return item
    case 'entries':
    case 'moved': {
      const first = item.entries[item.from]!
      const last = item.entries[item.to - 1]!
      const row = {
        first: first.index,
        last: last.index,
        term: first.term,
        segment,
        offset,
        length: RECORD_OVERHEAD_BYTES + length,
        chain,
      }
      return { kind: item.kind, group: item.group, row, time: last.time }
    }
    default:
      return unreachable(item)
  }
}

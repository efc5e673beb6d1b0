import {
  copyInto,
  encodeReply,
  type Index,
  isAllKeys,
  NO_LEASE,
  ok,
  passesFence,
  type PlainPut,
  rangeContains,
  type Term,
  type WatchEvent,
  putU32,
} from '@kvorum/model'
import { type Overlay, overlayLook, WRITE_OVERHEAD_BYTES } from '../rows/overlay.js'
import {
  type Cursor,
  HAS_LEASE,
  HAS_UNTIL,
  HAS_SUB,
  HISTORY_OF_PUT,
  readVarint,
  writeVarint,
} from '../rows/record.js'
import { hashOf } from '../rows/rowBytes.js'
import type { Piece } from '../rows/rowCache.js'
import { TABLES, TERMINATOR, writePosition, ZERO } from '../rows/rowKeys.js'
import { SEAL_BYTES, sealInBlock } from '../rows/seal.js'
import { chainDigest } from '../state/digest.js'
import { putPositions } from '../state/entryWrites.js'
import { keepAnswer } from '../state/keepAnswer.js'
import type { Machine } from '../state/machine.js'
import { mayBeRefused, versionCharge } from '../state/quota.js'
import { claim } from '../state/sessions.js'

/**
 * A put that asks for nothing special, over a version that is in memory. Most entries are one, so they are carried out in one
 * go: the rows are written where they stay, byte for byte as `workCommand` writes them. Whatever is not so simple is left
 * to it.
 */

/** The version that a put replaces. Its row may be overwritten once the new version is in the cache. */
interface Replaced {
  readonly row: Piece
  readonly create: number
  readonly mod: number
  readonly version: number
  /** Where the fields behind these begin. */
  readonly restAt: number
  readonly valueBytes: number
}

/** Flags and four numbers, a position and a few bytes around the key. */
const FIELDS_BYTES_MAX = 64

/**
 * Carries out the entry and returns what watchers would see, if `isWatched`. Null: it has to go the long way, and nothing has
 * happened.
 */
export function putAtOnce(
  machine: Machine,
  overlay: Overlay,
  at: { readonly index: Index; readonly term: Term },
  put: PlainPut,
  isWatched: boolean,
): readonly WatchEvent[] | null {
  if (!isAllowed(machine, at.index, put) || overlay.lines.covers(machine, put)) return null
  if (put.session !== null && claim(machine.sessions, put.session).kind !== 'first') return null
  const { active: layer } = overlay
  const rowKeyBytes = put.keyEnd - put.keyStart + 3
  layer.reserve(rowKeyBytes + FIELDS_BYTES_MAX + put.valueEnd - put.valueStart)
  const { block, free } = layer
  if (!writeCurrentKey(block, free, put)) return null
  const valueAt = free + rowKeyBytes
  const hash = hashOf(block, free, valueAt)
  const row = overlayLook(overlay, block, free, valueAt, hash)
  if (row === undefined || (row !== null && (flagsOf(row) & HAS_LEASE) !== 0)) return null
  const old = row === null ? null : readReplaced(row)
  if (mayBeLong(machine, put, old)) return null

  const revision = put.stamp ?? machine.revision + 1
  const create = old?.create ?? revision
  const version = (old?.version ?? 0) + 1
  block[valueAt + SEAL_BYTES] = 0
  let end = writeVarint(block, valueAt + SEAL_BYTES + 1, create)
  end = writeVarint(block, writeVarint(block, end, revision), version)
  end = copyInto(block, end, put.data, put.valueStart, put.valueEnd)
  const crc = sealInBlock(machine.checksum, block, free, valueAt, end)
  addRow(overlay, rowKeyBytes, end - valueAt, hash)
  if (old !== null) writePast(machine, overlay, put, old, revision)
  writeHistory(machine, overlay, put, old, revision)
  const events = isWatched ? [eventOf(put, old, { create, mod: revision, version })] : NOTHING_SEEN
  overlay.cache.keep(block, free, rowKeyBytes, end - valueAt, hash)
  close(machine, overlay, at, put, old, revision, crc)
  return events
}

const NOTHING_SEEN: readonly WatchEvent[] = []

/** By replicated state alone, or to no effect: the long way comes to the same result. */
function isAllowed(
  machine: Machine,
  index: Index,
  { data, authRevision, stamp, keyStart, keyEnd }: PlainPut,
): boolean {
  const { range } = machine
  return (
    machine.applied + 1 === index &&
    (stamp === null || stamp > machine.revision) &&
    machine.applying === 0 &&
    !machine.installing &&
    passesFence(machine.authFence, authRevision) &&
    !mayBeRefused(machine, data.length) &&
    (isAllKeys(range) || rangeContains(range, data.subarray(keyStart, keyEnd)))
  )
}

/** Its new version, the old one, and the change. */
const ROWS_MAX = 3

const mayBeLong = ({ longCommand }: Machine, { data }: PlainPut, old: Replaced | null): boolean =>
  longCommand.rows < ROWS_MAX ||
  longCommand.bytes < ROWS_MAX * (data.length + FIELDS_BYTES_MAX) + (old?.valueBytes ?? 0)

/** False: the key has zeros, which are escaped. */
function writeCurrentKey(block: Buffer, at: number, put: PlainPut): boolean {
  block[at] = TABLES.current
  return writeKey(block, at + 1, put)
}

function writeKey(block: Buffer, at: number, { data, keyStart, keyEnd }: PlainPut): boolean {
  let to = at
  for (let from = keyStart; from < keyEnd; from++) {
    const byte = data[from]!
    if (byte === ZERO) return false
    block[to++] = byte
  }
  block[to++] = ZERO
  block[to] = TERMINATOR
  return true
}

const flagsOf = ({ bytes, start }: Piece): number => bytes[start + SEAL_BYTES]!

function readReplaced(row: Piece): Replaced {
  const { bytes } = row
  const cursor: Cursor = { at: row.start + SEAL_BYTES + 1 }
  const create = readVarint(bytes, cursor)
  const mod = readVarint(bytes, cursor)
  const version = readVarint(bytes, cursor)
  const restAt = cursor.at
  if (flagsOf(row) & HAS_SUB) readVarint(bytes, cursor)
  return { row, create, mod, version, restAt, valueBytes: row.end - cursor.at }
}

/** The row of the version that ends here: its fields as they were, the end, and the rest as it was. */
function writePast(machine: Machine, overlay: Overlay, put: PlainPut, old: Replaced, until: number): void {
  const { active: layer } = overlay
  const { row, mod, restAt } = old
  const rowKeyBytes = put.keyEnd - put.keyStart + 3 + POSITION_BYTES
  layer.reserve(rowKeyBytes + FIELDS_BYTES_MAX + row.end - row.start)
  const { block, free } = layer
  const valueAt = free + rowKeyBytes
  block[free] = TABLES.past
  writeKey(block, free + 1, put)
  writePosition(block, valueAt - POSITION_BYTES, mod, true)
  const fieldsAt = valueAt + SEAL_BYTES
  copyInto(block, fieldsAt, row.bytes, row.start + SEAL_BYTES, restAt)
  block[fieldsAt]! |= HAS_UNTIL
  const at = writeVarint(block, fieldsAt + restAt - row.start - SEAL_BYTES, until)
  const end = copyInto(block, at, row.bytes, restAt, row.end)
  sealInBlock(machine.checksum, block, free, valueAt, end)
  addRow(overlay, rowKeyBytes, end - valueAt, hashOf(block, free, valueAt))
}

/** What watchers that catch up and compactions look for. */
function writeHistory(
  machine: Machine,
  overlay: Overlay,
  put: PlainPut,
  old: Replaced | null,
  revision: number,
): void {
  const { active: layer } = overlay
  const keyBytes = put.keyEnd - put.keyStart
  const rowKeyBytes = 1 + POSITION_BYTES + NUMBER_BYTES + keyBytes + 2
  layer.reserve(rowKeyBytes + FIELDS_BYTES_MAX)
  const { block, free } = layer
  const valueAt = free + rowKeyBytes
  block[free] = TABLES.history
  writePosition(block, free + 1, revision, false)
  putU32(block, free + 1 + POSITION_BYTES, 0)
  writeKey(block, free + 1 + POSITION_BYTES + NUMBER_BYTES, put)
  block[valueAt + SEAL_BYTES] = HISTORY_OF_PUT
  const prevAt = writeVarint(block, valueAt + SEAL_BYTES + 1, old?.mod ?? 0)
  const end = writeVarint(block, prevAt, old === null ? 0 : versionCharge(keyBytes, old.valueBytes))
  sealInBlock(machine.checksum, block, free, valueAt, end)
  addRow(overlay, rowKeyBytes, end - valueAt, hashOf(block, free, valueAt))
}

const POSITION_BYTES = 8
/** Of a change among those of its revision. */
const NUMBER_BYTES = 4

const DONE = ok(encodeReply({ kind: 'op', op: { kind: 'put', prev: null } }))

/** The row that was written at `free`. */
function addRow(overlay: Overlay, keyBytes: number, valueBytes: number, hash: number): void {
  overlay.snapshot = null
  overlay.activeBytes += WRITE_OVERHEAD_BYTES + keyBytes + valueBytes
  overlay.active.add(keyBytes, valueBytes, hash)
}

/** As `finish` does, for an entry that changed one key. */
function close(
  machine: Machine,
  overlay: Overlay,
  { index, term }: { readonly index: Index; readonly term: Term },
  { session, keyStart, keyEnd, valueStart, valueEnd }: PlainPut,
  old: Replaced | null,
  revision: number,
  crc: number,
): void {
  machine.revision = revision
  machine.logicalBytes += versionCharge(keyEnd - keyStart, valueEnd - valueStart)
  if (old === null) machine.keys++
  const kept = session === null ? 0 : keepAnswer(machine, overlay, session, { revision, result: DONE })
  machine.applied = index
  machine.appliedTerm = term
  machine.digest = chainDigest(machine, false, (crc + kept) >>> 0)
  machine.counts.puts++
  machine.counts.putBytes += keyEnd - keyStart + valueEnd - valueStart
  putPositions(machine, overlay)
}

function eventOf(
  { data, keyStart, keyEnd, valueStart, valueEnd }: PlainPut,
  old: Replaced | null,
  fields: { readonly create: number; readonly mod: number; readonly version: number },
): WatchEvent {
  const key = data.subarray(keyStart, keyEnd)
  const kv = { key, ...fields, value: data.subarray(valueStart, valueEnd), lease: NO_LEASE }
  if (old === null) return { kind: 'put', kv, prev: null }
  const { create, mod, version, row, valueBytes } = old
  const value = Buffer.from(row.bytes.subarray(row.end - valueBytes, row.end))
  const prev = { key, create, mod, version, value, lease: NO_LEASE }
  return { kind: 'put', kv, prev }
}

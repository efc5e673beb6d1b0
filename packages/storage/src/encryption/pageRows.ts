import {
  ByteReader,
  ByteWriter,
  compareBytes,
  fromKeyString,
  MalformedError,
  toKeyString,
  type StoreRow,
  type StoreWrite,
} from '@kvorum/model'
import { NO_TEXT } from './cipher.js'

/**
 * The rows of one part of a page, in the order of their keys:
 *
 *     format (1): 1   name of the part before it (12)
 *     of each row: varint bytes that its key shares with the one before, varint length and bytes of the rest,
 *                  0 where the row was deleted, otherwise 1, varint length and bytes of the value
 */
export function encodePart(rows: readonly StoreWrite[], before: string): Uint8Array {
  const out = new ByteWriter(rowsBytes(rows) + rows.length * ROW_OVERHEAD_BYTES + 1 + before.length)
  out.u8(FORMAT).raw(fromKeyString(before))
  let previous: Uint8Array = Buffer.of()
  for (const { key, value } of rows) {
    const shared = sharedBytes(previous, key)
    out.varint(shared).bytes(key.subarray(shared))
    if (value === null) out.u8(0)
    else out.u8(1).bytes(value)
    previous = key
  }
  return out.finish()
}

const FORMAT = 1
const HEAD_BYTES = 1 + NO_TEXT.length
/** About what a row takes besides its key and value. */
const ROW_OVERHEAD_BYTES = 8

/** The part before it, by what `encodePart` was given. */
export const partBefore = (bytes: Uint8Array): string => toKeyString(bytes.subarray(1, HEAD_BYTES))

/** Values are views. Throws MalformedError. */
export function decodeRows(bytes: Uint8Array): StoreWrite[] {
  const format = bytes[0]
  const input = new ByteReader(bytes.subarray(HEAD_BYTES))
  if (format !== FORMAT) throw new MalformedError(`page format ${format} is not known`)
  const rows: StoreWrite[] = []
  let previous: Uint8Array = Buffer.of()
  while (input.remaining > 0) {
    const shared = input.varint()
    if (shared > previous.length) throw new MalformedError('a key shares more than there is')
    const key = Buffer.concat([previous.subarray(0, shared), input.bytes()])
    rows.push({ key, value: input.bool() ? input.bytes() : null })
    previous = key
  }
  return rows
}

function sharedBytes(a: Uint8Array, b: Uint8Array): number {
  const most = Math.min(a.length, b.length)
  let shared = 0
  while (shared < most && a[shared] === b[shared]) shared++
  return shared
}

export const rowsBytes = (rows: readonly StoreWrite[]): number =>
  rows.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)

/** In the order of their keys, one write for each: the last. */
export function sortWrites(writes: readonly StoreWrite[]): StoreWrite[] {
  const sorted = writes.toSorted((a, b) => compareBytes(a.key, b.key))
  return sorted.filter((write, at) => {
    const next = sorted[at + 1]
    return next === undefined || compareBytes(write.key, next.key) !== 0
  })
}

/** What the parts of a page say together, the oldest first: later rows replace earlier ones of the same key. */
export function mergeParts(parts: readonly (readonly StoreWrite[])[]): StoreRow[] {
  return parts.reduce(mergeTwo, []).filter((row): row is StoreRow => row.value !== null)
}

function mergeTwo(older: readonly StoreWrite[], newer: readonly StoreWrite[]): readonly StoreWrite[] {
  if (older.length === 0) return newer
  const merged: StoreWrite[] = []
  let at = 0
  for (const write of newer) {
    let order = -1
    while (at < older.length && (order = compareBytes(older[at]!.key, write.key)) < 0)
      merged.push(older[at++]!)
    if (at < older.length && order === 0) at++
    merged.push(write)
  }
  while (at < older.length) merged.push(older[at++]!)
  return merged
}

/** Cuts what is longer than `bytesMax` into pieces of about `bytesWanted`; never into none. */
export function cutRows(
  rows: readonly StoreWrite[],
  bytesMax: number,
  bytesWanted: number,
): readonly (readonly StoreWrite[])[] {
  if (rowsBytes(rows) <= bytesMax) return [rows]
  const pieces: StoreWrite[][] = []
  let bytes = Infinity
  for (const row of rows) {
    const more = rowsBytes([row])
    if (bytes + more > bytesWanted) {
      pieces.push([])
      bytes = 0
    }
    pieces.at(-1)!.push(row)
    bytes += more
  }
  return pieces
}

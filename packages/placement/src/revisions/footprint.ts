import {
  ALL_KEYS,
  compareBytes,
  decodeWork,
  inOrder,
  isEmptyRange,
  isOperation,
  rangesOf,
  rangesOverlap,
  type KeyRange,
  type Op,
} from '@kvorum/model'
import { keyBitsOf } from './prepared.js'

/** The keys of a transaction, in all shards and all branches. */
export interface Footprint {
  /** Compared, read or written. */
  readonly touched: Keys
  readonly written: Keys
}

interface Keys {
  /** Sorted by start, and none is empty. */
  readonly ranges: readonly KeyRange[]
  readonly bits: number
}

export function footprintOf(op: Op): Footprint {
  const touched = keysOf(rangesOf(op))
  return { touched, written: onlyWrites(op) ? touched : keysOf(writtenBy(op)) }
}

const onlyWrites = (op: Op): boolean =>
  op.kind === 'txn'
    ? op.compares.length === 0 && op.success.every(onlyWrites) && op.failure.every(onlyWrites)
    : op.kind !== 'range'

/** Whether they have a key in common, even if both only read it. */
export const footprintsOverlap = (a: Footprint, b: Footprint): boolean => overlap(a.touched, b.touched)

export const mayWriteKeysOf = (writer: Footprint, other: Footprint): boolean =>
  overlap(writer.written, other.touched)

/** Whether one may write a key that the other reads or writes. */
export const footprintsConflict = (a: Footprint, b: Footprint): boolean =>
  mayWriteKeysOf(a, b) || mayWriteKeysOf(b, a)

/** The same for the encoded work of two prepares. */
export const worksConflict = (a: Uint8Array, b: Uint8Array): boolean =>
  footprintsConflict(footprintOfWork(a), footprintOfWork(b))

/** A prepare is compared with every holder of its keys, so each work is decoded only once. */
const decoded = new WeakMap<Uint8Array, Footprint>()

/** A revocation does not name the keys that it deletes. */
const ANY_KEY: Op = { kind: 'delete', range: ALL_KEYS, prevKv: false }

function footprintOfWork(bytes: Uint8Array): Footprint {
  const known = decoded.get(bytes)
  if (known !== undefined) return known
  const work = decodeWork(bytes)
  const footprint = footprintOf(isOperation(work) ? work.op : ANY_KEY)
  decoded.set(bytes, footprint)
  return footprint
}

function writtenBy(op: Op): KeyRange[] {
  if (op.kind === 'txn') return [...op.success, ...op.failure].flatMap(writtenBy)
  return op.kind === 'range' ? [] : rangesOf(op)
}

const keysOf = (ranges: readonly KeyRange[]): Keys => ({
  ranges: inOrder(
    ranges.filter(range => !isEmptyRange(range)),
    (a, b) => compareBytes(a.start, b.start),
  ),
  bits: keyBitsOf(ranges),
})

/** In one pass over both lists, because a transaction can have hundreds of keys. */
function overlap(a: Keys, b: Keys): boolean {
  if ((a.bits & b.bits) === 0) return false
  for (let i = 0, j = 0; i < a.ranges.length && j < b.ranges.length;) {
    if (rangesOverlap(a.ranges[i]!, b.ranges[j]!)) return true
    if (compareBytes(a.ranges[i]!.start, b.ranges[j]!.start) < 0) i++
    else j++
  }
  return false
}

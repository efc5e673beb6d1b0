import { isPoint, type RangeOp, type RangeReply, type Revision } from '@kvorum/model'
import { currentRow } from '../rows/currentRow.js'
import type { Overlay } from '../rows/overlay.js'
import { versionIn } from '../rows/record.js'
import type { Machine } from '../state/machine.js'
import { chargeOf, isFiltered } from './rangeRead.js'
import type { ReadReply } from './read.js'

/**
 * A read of one key as it is now, answered at once where the key is in memory: as `readRange` would. Null: it has to do it.
 * `at`: a revision to which the shard is resolved, and not compacted; the key must not have changed since.
 */
export function readNow(
  machine: Machine,
  overlay: Overlay,
  op: RangeOp,
  at?: Revision,
): ReadReply<RangeReply> | null {
  const isPlain = op.revision === 0 && !op.countOnly && !op.keysOnly && machine.applying === 0
  if (!isPlain || !isPoint(op.range) || isFiltered(op)) return null
  const key = op.range.start
  const row = currentRow(overlay, key)
  if (row === undefined) return null
  const revision = at ?? Math.max(machine.revision, machine.compactRevision)
  if (row === null) return revision < machine.revision ? null : { revision, reply: NOT_FOUND }
  const kv = versionIn(row, key)
  if (kv.mod > revision || chargeOf(kv) > machine.responseBytesMax) return null
  return { revision, reply: { kind: 'range', kvs: [kv], more: false, count: 1 } }
}

const NOT_FOUND: RangeReply = { kind: 'range', kvs: [], more: false, count: 0 }

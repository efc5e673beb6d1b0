import {
  isPoint,
  type KeyValue,
  ok,
  type RangeOp,
  type RangeReply,
  refuse,
  type Result,
  type Revision,
} from '@kvorum/model'
import { currentRow } from '../rows/currentRow.js'
import { type Overlay, overlayKeep } from '../rows/overlay.js'
import { decodeCurrent, versionIn } from '../rows/record.js'
import { currentKey } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import type { Machine } from '../state/machine.js'
import { chargeOf, isFiltered } from './answer.js'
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
  if (!isPlain(machine, op)) return null
  const key = op.range.start
  const row = currentRow(overlay, key)
  if (row === undefined) return null
  const revision = at ?? newestOf(machine)
  if (row === null) return revision < machine.revision ? null : { revision, reply: NOT_FOUND }
  const kv = versionIn(row, key)
  if (kv.mod > revision || chargeOf(kv) > machine.responseBytesMax) return null
  return { revision, reply: found(kv) }
}

/**
 * The same where the key is not in memory. Then the store has its newest row, and one fetch of this moment is enough: it needs no
 * view and no layers. Null: `readRange` has to do it.
 */
export function readStored(
  machine: Machine,
  overlay: Overlay,
  op: RangeOp,
  at?: Revision,
): Step<Result<ReadReply<RangeReply>>> | null {
  const revision = at ?? newestOf(machine)
  if (!isPlain(machine, op) || revision < machine.revision) return null
  const key = op.range.start
  return currentRow(overlay, key) === undefined ? fetchCurrent(machine, overlay, key, revision) : null
}

function* fetchCurrent(
  { checksum, responseBytesMax }: Machine,
  overlay: Overlay,
  key: Uint8Array,
  revision: Revision,
): Step<Result<ReadReply<RangeReply>>> {
  const { dropped } = overlay
  const rowKey = currentKey(key)
  const row = (yield { gets: [rowKey], scans: [] }).values[0] ?? null
  const kv = row === null ? null : decodeCurrent(checksum, rowKey, key, row)
  // A layer that has gone meanwhile may have had a newer row.
  if (overlay.dropped === dropped) overlayKeep(overlay, rowKey, row)
  if (kv === null || kv.mod > revision) return ok({ revision, reply: NOT_FOUND })
  return chargeOf(kv) > responseBytesMax ? refuse('responseTooLarge') : ok({ revision, reply: found(kv) })
}

const isPlain = (machine: Machine, op: RangeOp): boolean =>
  op.revision === 0 &&
  !op.countOnly &&
  !op.keysOnly &&
  machine.applying === 0 &&
  isPoint(op.range) &&
  !isFiltered(op)

const newestOf = (machine: Machine): Revision => Math.max(machine.revision, machine.compactRevision)

const found = (kv: KeyValue): RangeReply => ({ kind: 'range', kvs: [kv], more: false, count: 1 })

const NOT_FOUND: RangeReply = { kind: 'range', kvs: [], more: false, count: 0 }

import {
  type Checksum,
  intersectRanges,
  isPoint,
  type KeyRange,
  LIMITS,
  ok,
  rangeContains,
  refuse,
  type Result,
  type Revision,
  type PlacedEvents,
  type WatchEvent,
} from '@kvorum/model'
import { CorruptRecordError } from '../rows/corrupt.js'
import { decodeHistory, type HistoryRecord } from '../rows/record.js'
import { historyStart, type HistoryKey, parseHistoryKey } from '../rows/rowKeys.js'
import { nextSlice } from '../rows/slices.js'
import type { Step } from '../rows/step.js'
import { scanRows } from '../rows/view.js'
import { skipToChange } from './nextChange.js'
import { chargeOf } from './answer.js'
import { deletedVersion, loadVersions, type NamedVersion, type TableName } from './loadVersions.js'
import type { Reader } from './reader.js'

export interface HistoryLimits {
  /** At most this many revisions with events... */
  readonly revisionsMax: number
  /** ...and no further one once the events take this many bytes. One revision is always whole. */
  readonly bytesMax: number
}

export interface HistoryOptions {
  /** Only changes of these keys; default: all of the shard. */
  readonly range?: KeyRange
  /** Which of those changes; default: all. */
  readonly isWanted?: ((key: Uint8Array, revision: Revision) => boolean) | undefined
  /** Whether events carry the version they replaced, where it is not compacted. */
  readonly prev?: boolean
  /** Refused with 'responseTooLarge' where one revision takes more; default: none is. */
  readonly revisionBytesMax?: number
}

export interface History {
  readonly events: PlacedEvents[]
  /** The first revision that was not looked at; beyond `to` when all were. */
  readonly next: Revision
}

/** Versions are fetched for at most this many changes at a time. */
const CHANGES_MAX = 64

type Change = HistoryKey & Pick<HistoryRecord, 'kind' | 'prev'>

/** The changes of the revisions from `from` to `to`, both inclusive, in order, whole revisions only. */
export function* readHistory(
  reader: Reader,
  from: Revision,
  to: Revision,
  limits: HistoryLimits,
  options: HistoryOptions = {},
): Step<Result<History>> {
  if (from < reader.compactRevision) return refuse('compacted', { compactRevision: reader.compactRevision })
  const last = Math.min(to, reader.revision)
  const range = intersectRanges(reader.range, options.range ?? reader.range)
  const done: PlacedEvents[] = []
  let open: { revision: Revision; events: WatchEvent[]; positions: number[] } | null = null
  let bytes = 0
  /** What `bytes` was before the open revision. */
  let before = 0
  let slice = 1
  let likely: TableName = 'current'
  let rowsMax = CHANGES_MAX
  let gte = historyStart(from)
  const lt = historyStart(last + 1)
  for (;;) {
    const page = (yield* scanRows(reader.view, [{ gte, lt, rowsMax, ...PAGE }]))[0]!
    const changes = parseChanges(reader.checksum, page.rows, range, options.isWanted)
    let loaded: WatchEvent[] = []
    for (const [at, change] of changes.entries()) {
      if (open !== null && open.revision !== change.revision) {
        done.push(open)
        open = null
        if (done.length >= limits.revisionsMax || bytes >= limits.bytesMax) {
          return ok({ events: done, next: done[done.length - 1]!.revision + 1 })
        }
      }
      if (loaded.length === 0) {
        const some = changes.slice(at, at + Math.min(slice, CHANGES_MAX))
        ;({ events: loaded, likely } = yield* loadEvents(reader, some, options.prev === true, likely))
        const average = loaded.reduce((sum, each) => sum + bytesOf(each), 0) / loaded.length
        slice = nextSlice(slice, slice * average)
      }
      const event = loaded.shift()!
      if (open === null) before = bytes
      open ??= { revision: change.revision, events: [], positions: [] }
      open.events.push(event)
      open.positions.push(change.position)
      bytes += bytesOf(event)
      if (bytes - before > (options.revisionBytesMax ?? Infinity)) return refuse('responseTooLarge')
    }
    if (page.next === null) break
    const isQuietKey = changes.length === 0 && isPoint(range)
    const next = isQuietKey ? yield* skipToChange(reader, range.start, page, last) : page.next
    if (next === null) break
    gte = next
    if (!isPoint(range)) rowsMax = nextRowsMax(rowsMax, changes.length)
  }
  if (open !== null) done.push(open)
  return ok({ events: done, next: Math.max(from, last + 1) })
}

const bytesOf = ({ kv, prev }: WatchEvent): number => chargeOf(kv) + (prev === null ? 0 : chargeOf(prev))

const PAGE = { reverse: false, values: true, bytesMax: LIMITS.pageBytesMax, shared: true }

/** Pages grow, most of all while their rows are of other keys: a fetch costs as much as dozens of rows. */
const nextRowsMax = (rowsMax: number, found: number): number =>
  found > CHANGES_MAX / 2 ? Math.max(rowsMax, 4 * CHANGES_MAX) : Math.min(2 * rowsMax, LIMITS.skippedRowsMax)

function parseChanges(
  checksum: Checksum,
  rows: readonly { key: Uint8Array; value: Uint8Array }[],
  range: KeyRange,
  isWanted: HistoryOptions['isWanted'],
): Change[] {
  const changes: Change[] = []
  for (const row of rows) {
    const at = parseHistoryKey(row.key)
    if (at === null) throw new CorruptRecordError(row.key, 'not a history row')
    if (!rangeContains(range, at.key) || isWanted?.(at.key, at.revision) === false) continue
    const { kind, prev } = decodeHistory(checksum, row.key, row.value)
    changes.push({ revision: at.revision, position: at.position, key: at.key, kind, prev })
  }
  return changes
}

function* loadEvents(
  reader: Reader,
  changes: readonly Change[],
  withPrev: boolean,
  table: TableName,
): Step<{ readonly events: WatchEvent[]; readonly likely: TableName }> {
  const named: NamedVersion[] = []
  for (const change of changes) {
    const { kind, key, revision, prev } = change
    if (kind === 'put') named.push({ key, revision, isPast: false })
    if (hasPrev(reader, change, withPrev)) named.push({ key, revision: prev, isPast: true })
  }
  const { versions, likely } = yield* loadVersions(reader.view, named, table)
  let next = 0
  const events = changes.map(change => ({
    kind: change.kind,
    kv: change.kind === 'put' ? versions[next++]! : deletedVersion(change),
    prev: hasPrev(reader, change, withPrev) ? versions[next++]! : null,
  }))
  return { events, likely }
}

/** What an event replaced is gone at and below the compact revision, whether its row still exists or not. */
const hasPrev = (reader: Reader, change: Change, withPrev: boolean): boolean =>
  withPrev && change.prev !== 0 && change.revision > reader.compactRevision

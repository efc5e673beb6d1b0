import { fromKeyString, isPoint, LIMITS, toKeyString } from '@kvorum/model'
import type { KeyValue, RangeOp, Revision } from '@kvorum/model'
import type { Line, LineOrder } from '../lines/line.js'
import { fitsLine, type LineAccess } from '../lines/lines.js'
import { oldestFirst, type Place, type Selection } from '../lines/places.js'
import type { Overlay } from '../rows/overlay.js'
import { sortInSteps } from '../rows/sortInSteps.js'
import type { Step } from '../rows/step.js'
import type { View } from '../rows/view.js'
import type { Machine } from '../state/machine.js'
import { chargeOf, PAIR_CHARGE, shown, type ChargedRange } from './answer.js'
import type { Sorting } from './sorting.js'
import { lookupMany, nextPage, openCursor } from './visible.js'
import type { Walk } from './walk.js'

/** Asks for the few oldest or newest keys of a range, as locks, elections and queues do. */
type LineOp = RangeOp & { readonly target: LineOrder }

function isLineOp(op: RangeOp): op is LineOp {
  if (
    op.order === 'none' ||
    op.countOnly ||
    op.limit <= 0 ||
    op.limit > LIMITS.pageRowsMax ||
    isPoint(op.range)
  )
    return false
  if (op.target === 'create') return op.minMod === 0 && op.maxMod === 0
  return op.target === 'mod' && op.minCreate === 0 && op.maxCreate === 0
}

/** Whether a read that begins now will try `readLine`. `at`: as for `createReader`. */
export function hasLine(machine: Machine, { lines }: Overlay, op: RangeOp, at = machine.revision): boolean {
  if (!isLineOp(op) || machine.applying !== 0) return false
  const line = lines.find(machine, op)
  const moment = { applied: machine.applied, revision: op.revision > 0 ? op.revision : at }
  return line !== undefined && line.serves(moment) && isSmall(op, line, [], machine.responseBytesMax)
}

/** Called after a walk over a whole range, so that later reads can do without. */
export function noteWalk({ lineAccess: { lines, machine } }: View, sorting: Sorting): void {
  const { op, budget } = sorting
  if (!isLineOp(op) || !isSmall(op, sorting, [], budget)) return
  const line = lines.find(machine, op)
  // It remembers a large value that is gone.
  if (line !== undefined && !isSmall(op, line, [], budget)) line.giveUp()
  lines.walked(machine, op, sorting)
}

/** Exactly what sorting the walk's keys would give. Null: that has to be done. */
export function* readLine(view: View, walk: Walk, op: RangeOp, budget: number): Step<ChargedRange | null> {
  if (!isLineOp(op) || view.past() || (walk.own?.deletes.length ?? 0) > 0) return null
  const { lines, machine, applied } = view.lineAccess
  const moment = { applied, revision: walk.cursor.revision }
  const line = lines.find(machine, op)
  if (line?.serves(moment) !== true) return null
  if (!line.isLoaded) yield* load(view, view.lineAccess, line, op)
  const state = isSmall(op, line, walk.puts, budget) ? line.at(moment) : null
  if (state === null) return null
  const own = new Map(walk.puts.map(kv => [toKeyString(kv.key), kv]))
  for (const [key, kv] of own) state.corrections.set(key, kv[op.target])
  const places = state.places.select(state.corrections, selectionOf(op))
  // Each older version takes a fetch, as does each page of a walk.
  const older = places.filter(({ key }) => state.corrections.has(key) && !own.has(key))
  if (older.length > 2 + state.count / LIMITS.pageRowsMax) return null
  const pairs = yield* pairsAt(view, moment.revision, line, places.slice(0, op.limit), own)
  if (pairs === null) return null
  const kvs = pairs.map(kv => shown(op, kv))
  const count = state.count + walk.puts.filter(({ version }) => version === 1).length
  const charge = kvs.reduce((sum, kv) => sum + chargeOf(kv), 0)
  return { reply: { kind: 'range', kvs, more: places.length > kvs.length, count }, charge }
}

/**
 * A walk is refused if the pairs that it keeps exceed the budget at any time. A replica with a line must not answer where one
 * without would refuse. The pairs also have to fit one fetch.
 */
function isSmall(
  { limit }: LineOp,
  { largestPair }: Line | Sorting,
  own: readonly KeyValue[],
  budget: number,
): boolean {
  const largest = own.reduce((most, kv) => Math.max(most, chargeOf(kv)), largestPair + PAIR_CHARGE)
  return limit * largest <= budget && (limit - 1) * largest <= LIMITS.pageBytesMax
}

/** One place beyond the limit tells whether there are more. */
function selectionOf(op: LineOp): Selection {
  const [min, max] = op.target === 'create' ? [op.minCreate, op.maxCreate] : [op.minMod, op.maxMod]
  return { min, max: max === 0 ? Infinity : max, descending: op.order === 'descend', limit: op.limit + 1 }
}

/** Null: the store does not have what the line says. */
function* pairsAt(
  view: View,
  revision: Revision,
  line: Line,
  places: readonly Place[],
  own: ReadonlyMap<string, KeyValue>,
): Step<KeyValue[] | null> {
  const keys = places.filter(({ key }) => !own.has(key)).map(({ key }) => fromKeyString(key))
  const stored = yield* lookupMany(view, keys, revision)
  const pairs = places.map(({ key }) => own.get(key) ?? stored.shift())
  if (pairs.every((kv, at): kv is KeyValue => kv?.[line.order] === places[at]!.revision)) return pairs
  line.giveUp()
  return null
}

function* load(view: View, { lines, applied }: LineAccess, line: Line, { range }: LineOp): Step<void> {
  line.beginLoad()
  const places: Place[] = []
  let keyBytes = 0
  for (const cursor = openCursor(range, view.revision); !cursor.done;) {
    for (const kv of (yield* nextPage(view, cursor)) ?? []) {
      places.push(line.placeOf(kv))
      keyBytes += kv.key.length
    }
    if (line.isLoaded) return
    if (!fitsLine({ count: places.length, keyBytes })) return line.giveUp()
  }
  line.endLoad(yield* sortInSteps(places, oldestFirst), applied)
  lines.trim()
}

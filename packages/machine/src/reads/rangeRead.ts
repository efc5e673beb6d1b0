import {
  LIMITS,
  type KeyValue,
  ok,
  type RangeOp,
  type RangeReply,
  refuse,
  type Result,
  type Revision,
} from '@kvorum/model'
import type { Step } from '../rows/step.js'
import type { View } from '../rows/view.js'
import { chargeOf, matches, shown, type ChargedRange } from './answer.js'
import type { OwnWrites } from './ownWrites.js'
import { noteWalk, readLine } from './readLine.js'
import { createSorting, finishSorting, isTooLarge, sortPage } from './sorting.js'
import { canWalkBack, takeLongSteps, takeShortStep } from './visible.js'
import { countKeys, nextKeys, openWalk, type Walk } from './walk.js'

/** Where a range is read: a shard's state, and a transaction's own writes where there is one around it. */
export interface RangeSource {
  readonly view: View
  readonly revision: Revision
  readonly compactRevision: Revision
  readonly own: OwnWrites | null
}

/** A position that cannot be read. */
export function checkRevision(op: RangeOp, source: RangeSource): ReturnType<typeof refuse> | null {
  if (op.revision > source.revision) return refuse('futureRevision')
  if (op.revision > 0 && op.revision < source.compactRevision) {
    return refuse('compacted', { compactRevision: source.compactRevision })
  }
  return null
}

/** `budget` bounds the answer in the terms of `chargeOf`. */
export function* readRangeOp(source: RangeSource, op: RangeOp, budget: number): Step<Result<ChargedRange>> {
  const refused = checkRevision(op, source)
  if (refused !== null) return refused
  const revision = op.revision > 0 ? op.revision : source.revision
  const own = op.revision > 0 ? null : source.own
  if (op.countOnly) {
    const count = yield* countKeys(source.view, openWalk(op.range, revision, own))
    return ok({ reply: { kind: 'range', kvs: [], more: false, count }, charge: 0 })
  }
  if (op.target === 'key' && op.order !== 'descend') {
    return yield* readInOrder(source.view, openWalk(op.range, revision, own), op, budget)
  }
  const walk = openWalk(op.range, revision, own)
  if (op.target === 'key' && walk.own === null && canWalkBack(source.view, revision)) {
    const back = openWalk(op.range, revision, null, true)
    return yield* readInOrder(source.view, back, op, budget)
  }
  return yield* readSorted(source.view, walk, op, budget)
}

/** The walk gives the answer's order: it can end at the limit, and what is left is only counted. */
function* readInOrder(view: View, walk: Walk, op: RangeOp, budget: number): Step<Result<ChargedRange>> {
  const kvs: KeyValue[] = []
  let charge = 0
  let count = 0
  for (;;) {
    const page = yield* nextKeys(view, walk)
    if (page === null) return ok({ reply: { kind: 'range', kvs, more: false, count }, charge })
    count += page.length
    for (const kv of page) {
      if (!matches(op, kv)) continue
      if (op.limit > 0 && kvs.length === op.limit) {
        count += yield* countKeys(view, walk)
        return ok({ reply: { kind: 'range', kvs, more: true, count }, charge })
      }
      const one = shown(op, kv)
      charge += chargeOf(one)
      if (charge > budget) return refuse('responseTooLarge')
      kvs.push(one)
    }
  }
}

/** How a range is read in pages: see `pageBytes` and `countsAll` of a read. */
export interface PageBounds {
  readonly bytes: number
  readonly countsAll: boolean
}

/** The first pairs of a range in key order: as many as `bytes` hold in the terms of `chargeOf`, but one at least. */
export function* readPageOp(
  source: RangeSource,
  op: RangeOp,
  { bytes, countsAll }: PageBounds,
): Step<Result<RangeReply>> {
  const refused = checkRevision(op, source)
  if (refused !== null) return refused
  const walk = openWalk(op.range, op.revision > 0 ? op.revision : source.revision, null)
  // The first page of a range most often has all of it; whoever asks for the next ones wants many.
  if (!countsAll) takeLongSteps(walk.cursor, bytes)
  if (op.limit > 0) takeShortStep(walk.cursor, op.limit + 1)
  const kvs: KeyValue[] = []
  const answer = (more: boolean, count = kvs.length): Result<RangeReply> =>
    ok({ kind: 'range', kvs, more, count })
  let charge = 0
  let passed = 0
  for (;;) {
    const page = yield* nextKeys(source.view, walk)
    if (page === null) return answer(false)
    passed += page.length
    for (const kv of page) {
      if (op.limit > 0 && kvs.length === op.limit)
        return answer(true, countsAll ? passed + (yield* countKeys(source.view, walk)) : undefined)
      const one = shown(op, kv)
      charge += chargeOf(one)
      if (kvs.length > 0 && (charge > bytes || kvs.length === LIMITS.answerPagePairs)) return answer(true)
      kvs.push(one)
    }
    // Another step would be read in vain: a pair like these does not fit.
    const isFull = charge + charge / kvs.length > bytes
    if (isFull && !walk.cursor.done && kvs.length !== op.limit) return answer(true)
  }
}

function* readSorted(view: View, walk: Walk, op: RangeOp, budget: number): Step<Result<ChargedRange>> {
  const indexed = yield* readLine(view, walk, op, budget)
  if (indexed !== null) return ok(indexed)
  const sorting = createSorting(op, budget)
  while (!isTooLarge(sorting)) {
    const page = yield* nextKeys(view, walk)
    if (page === null) break
    sortPage(sorting, page)
  }
  noteWalk(view, sorting)
  return yield* finishSorting(sorting)
}

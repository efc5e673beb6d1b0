import { ok, type RangeOp, type RangeReply, type Result, type Revision } from '@kvorum/model'
import type { Step } from '../rows/step.js'
import { checkRevision, readPageOp, readRangeOp, type PageBounds, type RangeSource } from './rangeRead.js'
import type { Reader } from './reader.js'
import { noteWalk } from './readLine.js'
import { createSorting, finishSorting, sortPage } from './sorting.js'
import { nextKeys, openWalk } from './walk.js'

/** An answer with the shard's revision, which its header carries whatever revision was read. */
export interface ReadReply<Reply> {
  readonly revision: Revision
  readonly reply: Reply
}

export const sourceOf = (reader: Reader): RangeSource => ({
  view: reader.view,
  revision: reader.revision,
  compactRevision: reader.compactRevision,
  own: null,
})

export function* readRange(reader: Reader, op: RangeOp): Step<Result<ReadReply<RangeReply>>> {
  const read = yield* readRangeOp(sourceOf(reader), op, reader.responseBytesMax)
  return read.ok ? ok({ revision: reader.revision, reply: read.value.reply }) : read
}

/**
 * Several sorted reads of the same range at the same revision, in one walk. Each gets what `readRange` would give it. `ops` may
 * grow until the first rows have been fetched.
 */
export function* readTogether(
  reader: Reader,
  ops: () => readonly RangeOp[],
): Step<Result<ReadReply<RangeReply>>[]> {
  const { view, revision, responseBytesMax } = reader
  const first = ops()[0]!
  const refused = checkRevision(first, sourceOf(reader))
  if (refused !== null) return ops().map(() => refused)
  const walk = openWalk(first.range, first.revision > 0 ? first.revision : revision, null)
  let page = yield* nextKeys(view, walk)
  const sortings = ops().map(op => createSorting(op, responseBytesMax))
  for (; page !== null; page = yield* nextKeys(view, walk))
    for (const sorting of sortings) sortPage(sorting, page)
  noteWalk(view, sortings[0]!)
  const results: Result<ReadReply<RangeReply>>[] = []
  for (const sorting of sortings) {
    const read = yield* finishSorting(sorting)
    results.push(read.ok ? ok({ revision, reply: read.value.reply }) : read)
  }
  return results
}

/** One page of a range in key order (see `pageBytes` of a read). Order and filters are not looked at. */
export function* readPage(
  reader: Reader,
  op: RangeOp,
  bounds: PageBounds,
): Step<Result<ReadReply<RangeReply>>> {
  const read = yield* readPageOp(sourceOf(reader), op, bounds)
  return read.ok ? ok({ revision: reader.revision, reply: read.value }) : read
}

import { setImmediate as nextRound } from 'node:timers/promises'
import {
  LIMITS,
  ok,
  refuse,
  successor,
  type KeyValue,
  type KvError,
  type RangeReply,
  type ReplyHeader,
  type Result,
} from '@kvorum/model'
import { encodePairs } from '@kvorum/protocol'
import { nameOf } from '../edge/bursts/sharedReads.js'
import type { Edge } from '../edge/edge.js'
import { KeptPages, lengthOf, type Again, type Pieces } from '../edge/keptPages.js'
import type { Call } from './handler.js'
import { LargeRange } from './largeRange.js'
import { isLast, readRangePage, type PageRead, type RangeEnd, type RangePage } from './rangePages.js'

/** The rest of an answer cannot be had, and what has been sent of it is worth nothing. */
export class AnswerLost extends Error {
  override readonly name = 'AnswerLost'

  constructor({ code }: Pick<KvError, 'code'>) {
    super(`the rest of a large response could not be read (${code})`)
  }
}

type Asking = Pick<Call, 'signal'>

/**
 * A range that is read page by page. Its pages are kept as far as there is room; the others are only measured, and read
 * again when their turn has come. `first` is what `read` was answered with.
 *
 *     page, page, page ... --> length --> kept page, kept page, page read again ... --> client
 */
export async function gatherRange(
  edge: Edge,
  read: PageRead,
  first: RangePage,
  call: Asking,
): Promise<Result<LargeRange>> {
  const pages = new KeptPages(edge.pages)
  const revision = read.op.revision > 0 ? read.op.revision : first.header.revision
  const pinned: PageRead = {
    ...read,
    op: { ...read.op, revision, limit: 0 },
    serializable: true,
    before: 0,
  }
  const end = await gatherPages(edge, pinned, first, call, pages)
  if (end.ok) return ok(new LargeRange(edge, first.header, end.value, pages))
  pages.close()
  return end
}

async function gatherPages(
  edge: Edge,
  pinned: PageRead,
  first: RangePage,
  call: Asking,
  pages: KeptPages,
): Promise<Result<RangeEnd>> {
  let { start } = pinned.op.range
  for (let page = encodePage(first); ;) {
    const { pieces, length, end } = page
    if (end !== null) {
      const range = { start, end }
      pages.add(pieces, () => readAgain(edge, { ...pinned, op: { ...pinned.op, range } }, length, call))
      start = range.end
    }
    if (pages.length > PAIRS_BYTES_MAX) return refuse('responseTooLarge')
    if (isLast(page.next)) return ok(page.next)
    const next = await laterPage(edge, page.next, call)
    if (!next.ok) return next
    page = next.value
  }
}

export interface EncodedPage {
  readonly pieces: Pieces
  readonly length: number
  /** Just after its last key; null if it has none. */
  readonly end: Uint8Array | null
  readonly next: RangePage['next']
}

function encodePage({ kvs, next }: RangePage): EncodedPage {
  const pieces = encodePairs(kvs)
  const last = kvs.at(-1)
  return { pieces, length: lengthOf(pieces), end: last === undefined ? null : successor(last.key), next }
}

/** The first page has shown that this client may read the whole range. */
function laterPage(edge: Edge, read: PageRead, call: Asking): Promise<Result<EncodedPage>> {
  const readOwn = async (): Promise<Result<EncodedPage>> => {
    const page = await readRangePage(edge, read, call)
    return page.ok ? ok(encodePage(page.value)) : page
  }
  return edge.sharedPages.get(nameOf({ kind: 'read', ...read }), readOwn, edge.reads.queued > 0)
}

/** Beside the pairs there are some numbers. */
const PAIRS_BYTES_MAX = LIMITS.messageBytesMax - 256

/** Pages may end elsewhere than before, where a shard has been split; together they are the same pairs. */
async function* readAgain(
  edge: Edge,
  read: PageRead,
  length: number,
  call: Asking,
): AsyncGenerator<Pieces, void, undefined> {
  let left = length
  for (let part = read; ;) {
    const page = await readRangePage(edge, part, call)
    if (!page.ok) throw new AnswerLost(page.error)
    const pairs = encodePairs(page.value.kvs)
    left -= lengthOf(pairs)
    if (left < 0) throw new AnswerLost({ code: 'internal' })
    if (page.value.kvs.length > 0) yield pairs
    const { next } = page.value
    if (isLast(next)) break
    part = next
  }
  if (left !== 0) throw new AnswerLost({ code: 'internal' })
}

/** A range that had to be read as a whole, for its order or its filters: it is encoded and sent in pages all the same. */
export async function pagesOfWhole(
  edge: Edge,
  header: ReplyHeader,
  { kvs, more, count }: RangeReply,
): Promise<LargeRange> {
  const pages = new KeptPages(edge.pages)
  for (const page of inPages(kvs)) {
    const again: Again = () => [encodePairs(page)]
    pages.addMeasured(lengthOf(encodePairs(page)), again)
    await nextRound()
  }
  return new LargeRange(edge, header, { more, count }, pages)
}

function* inPages(kvs: readonly KeyValue[]): Generator<readonly KeyValue[], void, undefined> {
  let from = 0
  let bytes = 0
  for (const [at, { key, value }] of kvs.entries()) {
    bytes += key.length + value.length + PAIR_BYTES
    if (bytes < LIMITS.answerPageBytes) continue
    yield kvs.slice(from, at + 1)
    from = at + 1
    bytes = 0
  }
  if (from < kvs.length) yield kvs.slice(from)
}
/** What a pair costs besides its key and value. */
const PAIR_BYTES = 64

/** Whether it is more than a page, of pairs that are all here. */
export function isLargeReply({ kvs }: RangeReply): boolean {
  let bytes = 0
  return kvs.some(
    ({ key, value }) => (bytes += key.length + value.length + PAIR_BYTES) > LIMITS.answerPageBytes,
  )
}

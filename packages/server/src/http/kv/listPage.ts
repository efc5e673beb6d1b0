import { MalformedError, ok, prefixRange, refuse, successor, type KeyValue, type Result } from '@kvorum/model'
import { toClientRequest, type Init, type pb } from '@kvorum/protocol'
import type { AnyUnary } from '../../rpc/registry.js'
import { isLast, pagesOf, readRangePage, type RangePage } from '../../rpc/rangePages.js'
import type { RequestOf } from '../../rpc/handler.js'
import { jsonAnswer, type Answer } from './answer.js'
import { writtenBytes } from './bytes.js'
import { unaryNamed, type Calls } from './calls.js'
import { cursorOf, placeOf } from './cursor.js'
import { entryOf } from './entries.js'
import { problemOf } from './problem.js'
import { rangeFields } from './reads.js'

const RANGE = 'etcdserverpb.KV/Range'
/** A page holds no more than this, unless its first pair is larger. */
export const PAGE_BYTES = 1024 * 1024

type PageReader = typeof readRangePage

const rangeCall = (read: PageReader): AnyUnary => ({
  ...unaryNamed(RANGE),
  handle: (edge, message, call): Promise<Result<RangePage>> => {
    const prepared = toClientRequest(RANGE, message as RequestOf<typeof RANGE>)
    if (!prepared.ok) return Promise.resolve(prepared)
    const { request } = prepared.value
    if (request.kind !== 'read' || request.op.kind !== 'range') return Promise.resolve(refuse('internal'))
    const { op } = request
    return read(edge, pagesOf({ ...request, op }, PAGE_BYTES, true), call)
  },
})

export const bytesOf = (kvs: readonly KeyValue[]): number =>
  kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0)

/** The node ends a page at the end of a shard: this reads on, at the same revision, while there is room. */
const readFullPage: PageReader = async (edge, read, call) => {
  const first = await readRangePage(edge, read, call)
  if (!first.ok) return first
  let { kvs, next } = first.value
  let room = read.pageBytes - bytesOf(kvs)
  while (!isLast(next) && room > 0) {
    const more = await readRangePage(edge, { ...next, pageBytes: room }, call)
    if (!more.ok) return more
    room -= bytesOf(more.value.kvs)
    if (room < 0) break
    kvs = [...kvs, ...more.value.kvs]
    next = more.value.next
  }
  return ok({ header: first.value.header, kvs, next })
}

/** The call Range, answered with as much of one shard as fits a page. */
export const PAGE = rangeCall(readRangePage)
const FULL_PAGE = rangeCall(readFullPage)

export interface PageWish {
  readonly prefix: Uint8Array
  readonly keysOnly: boolean
  readonly limit: number
  /** 0: now. */
  readonly revision: number
  /** 0: no older than it has to be. */
  readonly maxAgeMs: number
  /** Where the page before ended; null: the first one is asked for. */
  readonly cursor: string | null
}

/** Some of the keys below a prefix. All pages are of one revision, which travels in the cursor. */
export async function readPage(calls: Calls, wish: PageWish): Promise<Answer> {
  const { prefix, keysOnly, limit, cursor } = wish
  const range = prefixRange(prefix)
  const found = cursor === null ? ok(null) : await placeOf(calls, cursor, wish)
  if (!found.ok) return problemOf(found.error)
  const place = found.value
  if (place !== null && wish.revision !== 0 && wish.revision !== place.revision)
    throw new MalformedError(`?cursor continues a list at revision ${place.revision}: leave out ?rev`)
  const message: Init<pb.RangeRequest> = {
    ...rangeFields(place === null ? range : { ...range, start: successor(place.last) }),
    revision: place?.revision ?? wish.revision,
    limit,
    keys_only: keysOnly,
    max_age_ms: wish.maxAgeMs,
  }
  const page = await calls.run<RangePage>(FULL_PAGE, message)
  if (!page.ok) return problemOf(page.error)
  const { header, kvs, next } = page.value
  const revision = place?.revision ?? (wish.revision || header.revision)
  const last = (isLast(next) ? next.more : true) ? kvs.at(-1) : undefined
  return jsonAnswer(
    { revision },
    {
      ...(keysOnly ? { keys: kvs.map(({ key }) => writtenBytes(key)) } : { entries: kvs.map(entryOf) }),
      ...(last !== undefined && { cursor: cursorOf(revision, last, prefix) }),
    },
  )
}

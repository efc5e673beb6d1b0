import {
  isPage,
  isPoint,
  LIMITS,
  ok,
  refuse,
  replyOf,
  successor,
  type ClientRequest,
  type KeyValue,
  type RangeOp,
  type RangeReply,
  type ReplyHeader,
  type Result,
} from '@kvorum/model'
import type { Edge } from '../edge/edge.js'
import { queuedOptions, requestOptions } from '../edge/requestOptions.js'
import type { Adjust } from './forward.js'
import type { Call } from './handler.js'

/** What reading needs of an edge. */
export type Reading = Pick<Edge, 'node' | 'limits' | 'pages'>

/** A range in key order and without filters, read page by page at one revision. */
export interface PageRead {
  readonly op: RangeOp
  /** False for the first page alone: what follows is read from the state that the first has seen, which is here. */
  readonly serializable: boolean
  /** As a request has it; for all pages. */
  readonly maxAgeMs?: number
  readonly pageBytes: number
  /** Pairs of the pages before. */
  readonly before: number
  /** What lies beyond the range's limit is not counted. Otherwise a client that pages would have it read once per page. */
  readonly skipsCount?: boolean
}

/** From the first page on. */
export const pagesOf = (
  { op, serializable, maxAgeMs }: Pick<PageRead, 'op' | 'serializable' | 'maxAgeMs'>,
  pageBytes: number,
  skipsCount = false,
): PageRead => ({
  op,
  serializable,
  pageBytes,
  before: 0,
  skipsCount,
  ...(maxAgeMs === undefined ? {} : { maxAgeMs }),
})

export interface RangePage {
  readonly header: ReplyHeader
  readonly kvs: readonly KeyValue[]
  readonly next: PageRead | RangeEnd
}

/** Behind the last page: what the answer says about the whole range. */
export interface RangeEnd {
  readonly more: boolean
  readonly count: number
}

export const isLast = (next: RangePage['next']): next is RangeEnd => 'more' in next

/** The node may be asked for the range in pages: it comes in key order, and nothing is left out of it. */
export const isPlain = (op: RangeOp): boolean =>
  op.order !== 'descend' &&
  op.target === 'key' &&
  !op.countOnly &&
  op.minMod === 0 &&
  op.maxMod === 0 &&
  op.minCreate === 0 &&
  op.maxCreate === 0

export async function readRangePage(
  edge: Reading,
  read: PageRead,
  call: Pick<Call, 'signal' | 'recipient'>,
): Promise<Result<RangePage>> {
  const { op, pageBytes } = read
  const plain = plainRead(read)
  const answer = await ask(edge, op.countOnly ? plain : { ...plain, pageBytes }, call)
  if (!answer.ok) return answer
  const { header, range } = answer.value
  return afterPage(edge, read, header, range, call)
}

/** What is to be done when `range` has been answered to `read`. */
export async function afterPage(
  edge: Reading,
  read: PageRead,
  header: ReplyHeader,
  range: RangeReply,
  call: Pick<Call, 'signal' | 'recipient'>,
): Promise<Result<RangePage>> {
  const { kvs, more } = range
  const before = read.before + kvs.length
  const last = kvs.at(-1)
  if (last === undefined || !isPage(range))
    return ok({ header, kvs, next: { more, count: read.before + range.count } })
  const { op } = read
  const rest: RangeOp = {
    ...op,
    range: { start: successor(last.key), end: op.range.end },
    revision: op.revision > 0 ? op.revision : header.revision,
    limit: Math.max(0, op.limit - kvs.length),
  }
  if (op.limit === 0 || rest.limit > 0)
    return ok({ header, kvs, next: { ...read, op: rest, serializable: true, before } })
  const end = await endAfter(edge, { ...read, op: rest, serializable: true, before }, call)
  return end.ok ? ok({ header, kvs, next: end.value }) : end
}

/** `rest` is the part of the range that lies beyond its limit. */
async function endAfter(
  edge: Reading,
  rest: PageRead,
  call: Pick<Call, 'signal' | 'recipient'>,
): Promise<Result<RangeEnd>> {
  const { op, before, skipsCount = false } = rest
  const request: ReadRequest = skipsCount
    ? { ...plainRead({ ...rest, op: { ...op, limit: 1, keysOnly: true } }), pageBytes: ONE_KEY_BYTES }
    : plainRead({ ...rest, op: { ...op, countOnly: true } })
  const answer = await ask(edge, request, call)
  if (!answer.ok) return answer
  const { count } = answer.value.range
  return ok({ more: count > 0, count: skipsCount ? before : before + count })
}

/** A page has one key however small it is. */
const ONE_KEY_BYTES = 1

const plainRead = ({ op, serializable, maxAgeMs }: PageRead): ReadRequest => ({
  kind: 'read',
  op,
  serializable,
  ...(maxAgeMs === undefined ? {} : { maxAgeMs }),
})

type ReadRequest = Extract<ClientRequest, { kind: 'read' }>

async function ask(
  edge: Reading,
  request: ReadRequest,
  call: Pick<Call, 'signal' | 'recipient'>,
): Promise<Result<{ readonly header: ReplyHeader; readonly range: RangeReply }>> {
  // One that may have to wait for a leader does not keep others waiting.
  const result = await (request.serializable
    ? edge.pages.inTurn(() => edge.node.request(request, requestOptions(edge, call)))
    : edge.node.request(request, queuedOptions(edge, call)))
  if (!result.ok) return result
  const { header } = result.value
  const reply = replyOf(result.value)
  if (reply.kind !== 'op' || reply.op.kind !== 'range') return refuse('internal')
  return ok({ header, range: reply.op })
}

/** Of a range that may be too large for one page: it is answered as a whole where it is not. */
export const fitting: Adjust = (_, request) =>
  mayBePaged(request) ? { pageBytes: LIMITS.answerPageBytes, countsAll: true, ...request } : request

/** The same, for a client that does not need the count. */
export const fittingUncounted: Adjust = (_, request) =>
  mayBePaged(request) ? { pageBytes: LIMITS.answerPageBytes, ...request } : request

const mayBePaged = (request: ClientRequest): request is ReadRequest =>
  request.kind === 'read' && request.op.kind === 'range' && isPlain(request.op) && !isPoint(request.op.range)

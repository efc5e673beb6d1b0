import { isPage, ok, type RangeReply, type Reply, type ReplyHeader, type Result } from '@kvorum/model'
import { toResponse } from '@kvorum/protocol'
import { responseHeader, type Edge } from '../edge/edge.js'
import { askNode, type Adjust, type Answered } from './forward.js'
import { gatherRange, isLargeReply, pagesOfWhole } from './gatherRange.js'
import type { Call, RequestOf, ResponseOf, Unary } from './handler.js'
import type { LargeRange } from './largeRange.js'
import { afterPage, fitting, fittingUncounted, isLast, pagesOf, type PageRead } from './rangePages.js'
import { readSessionTag } from './session.js'

const RANGE = 'etcdserverpb.KV/Range'
type Request = RequestOf<typeof RANGE>
type Response = ResponseOf<typeof RANGE>

/** Times that a range is begun anew because what it had begun to read was compacted. */
const ATTEMPTS = 3

/** A range, as a message where it is small, and else as what a message can be made of page by page. */
export const range: Unary<typeof RANGE> = async (edge, message, call) => {
  const tag = readSessionTag(call.meta.session)
  if (!tag.ok) return tag
  for (let attempt = 1; ; attempt++) {
    const answer = await readFrom(edge, message, call)
    const mayBeNewer = message.revision === 0 && attempt < ATTEMPTS
    if (answer.ok || answer.error.code !== 'compacted' || !mayBeNewer) return answer
  }
}

async function readFrom(edge: Edge, message: Request, call: Call): Promise<Result<Response | LargeRange>> {
  const answer = await askNode(edge, RANGE, message, call, firstPageOf(message), null)
  return answer.ok ? completeRange(edge, answer.value, call) : answer
}

/** How the node is asked for a range that may not fit one page. */
export const firstPageOf = (message: Request): Adjust => (message.skip_count ? fittingUncounted : fitting)

/** Whether `completeRange` has more to do than to turn the reply into a message. */
export const isIncomplete = (reply: Reply): boolean =>
  reply.kind === 'op' && reply.op.kind === 'range' && (isPage(reply.op) || isLargeReply(reply.op))

/** The whole response, from the node's first answer. */
export async function completeRange(
  edge: Edge,
  { request, header, reply }: Answered,
  call: Call,
): Promise<Result<Response | LargeRange>> {
  const found = reply.kind === 'op' && reply.op.kind === 'range' ? reply.op : null
  if (found === null || request.kind !== 'read' || request.op.kind !== 'range')
    return ok(toResponse(responseHeader(edge, header), reply) as Response)
  const { op, pageBytes } = request
  if (pageBytes !== undefined && isPage(found))
    return readRest(
      edge,
      pagesOf({ ...request, op }, pageBytes, request.countsAll !== true),
      header,
      found,
      call,
    )
  return ok(isLargeReply(found) ? await pagesOfWhole(edge, header, found) : small(edge, header, found))
}

const small = (edge: Edge, header: ReplyHeader, op: RangeReply): Response =>
  toResponse(responseHeader(edge, header), { kind: 'op', op }) as Response

async function readRest(
  edge: Edge,
  read: PageRead,
  header: ReplyHeader,
  found: RangeReply,
  call: Call,
): Promise<Result<Response | LargeRange>> {
  const first = await afterPage(edge, read, header, found, call)
  if (!first.ok) return first
  const { next } = first.value
  // It was the range's limit that ended it, at a node that does not count what is behind.
  return isLast(next)
    ? ok(small(edge, header, { ...found, ...next }))
    : gatherRange(edge, read, first.value, call)
}

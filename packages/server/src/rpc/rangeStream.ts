import { LIMITS, ok, refuse, type Result } from '@kvorum/model'
import { pb, toClientRequest, toKeyValue } from '@kvorum/protocol'
import { responseHeader, type Edge } from '../edge/edge.js'
import { failure } from '../edge/unary.js'
import { checkRequest } from './check.js'
import type { RequestOf, ResponseOf, Streaming } from './handler.js'
import { isLast, readRangePage, pagesOf } from './rangePages.js'

const RANGE = 'etcdserverpb.KV/Range'
const RANGE_STREAM = 'etcdserverpb.KV/RangeStream'

/**
 * A range in pieces of one revision. A piece is read when the client's connection has taken the one before, so
 * that a client costs one piece of memory. Only the last carries header, count and more.
 */
export const rangeStream: Streaming<typeof RANGE_STREAM> = (edge, out) => {
  const gone = new AbortController()
  const tell: Tell = response => new Promise(resolve => out.send({ range_response: response }, resolve))
  return {
    receive: request => {
      if (!isPlain(request)) return out.end(refuse('unimplemented', { detail: ONLY_PLAIN }).error)
      pages(edge, request, gone.signal, tell).then(
        ended => out.end(ended.ok ? undefined : ended.error),
        (error: unknown) => out.end(failure(edge, RANGE_STREAM, error).error),
      )
    },
    halfClosed: () => {},
    closed: () => gone.abort(),
  }
}

type Request = RequestOf<typeof RANGE_STREAM>
type Response = ResponseOf<typeof RANGE>
type Tell = (response: Response) => Promise<void>

const ONLY_PLAIN = 'ranges with an order or filters cannot be streamed; use Range'

/** Ascending by key is the order of a range anyway. */
const isPlain = (request: Request): boolean =>
  (request.sort_order === pb.RangeRequestSortOrder.NONE ||
    request.sort_order === pb.RangeRequestSortOrder.ASCEND) &&
  request.sort_target === pb.RangeRequestSortTarget.KEY &&
  request.min_mod_revision === 0 &&
  request.max_mod_revision === 0 &&
  request.min_create_revision === 0 &&
  request.max_create_revision === 0

async function pages(edge: Edge, request: Request, signal: AbortSignal, tell: Tell): Promise<Result<null>> {
  const prepared = toClientRequest(RANGE, { ...request, sort_order: pb.RangeRequestSortOrder.NONE })
  if (!prepared.ok) return prepared
  const refusal = checkRequest(prepared.value, edge.limits)
  if (refusal !== null) return refusal
  const { request: asked } = prepared.value
  if (asked.kind !== 'read' || asked.op.kind !== 'range') return refuse('internal')
  const { op } = asked
  for (let read = pagesOf({ ...asked, op }, LIMITS.streamPageBytes, request.skip_count); ;) {
    const page = await readRangePage(edge, read, { signal })
    if (!page.ok) return page
    const { header, next } = page.value
    const kvs = page.value.kvs.map(toKeyValue)
    if (isLast(next)) {
      await tell({ header: responseHeader(edge, header), kvs, ...next })
      return ok(null)
    }
    await tell({ kvs })
    read = next
  }
}

import {
  NO_HEADER,
  ok,
  replyOf,
  type ClientRequest,
  type Reply,
  type ReplyHeader,
  type Result,
  type SessionTag,
} from '@kvorum/model'
import { toClientRequest, toResponse, type RequestRpc } from '@kvorum/protocol'
import { responseHeader, type Edge } from '../edge/edge.js'
import { queuedOptions } from '../edge/requestOptions.js'
import { checkRequest } from './check.js'
import { readSessionTag, checkSession } from './session.js'
import type { Call, RequestOf, ResponseOf, Unary } from './handler.js'

/** A last change to a request: what only the edge knows. */
export type Adjust = (edge: Edge, request: ClientRequest) => ClientRequest

const unchanged: Adjust = (_, request) => request

/** An RPC that is one request to the node. */
export const single = <Name extends RequestRpc>(name: Name, adjust = unchanged): Single<Name> => ({
  kind: 'unary',
  single: adjust,
  handle: forward(name, adjust),
})

interface Single<Name extends RequestRpc> {
  readonly kind: 'unary'
  readonly single: Adjust
  readonly handle: Unary<Name>
}

/** The handler of such an RPC. */
export const forward =
  <Name extends RequestRpc>(name: Name, adjust = unchanged): Unary<Name> =>
  async (edge, message, call) => {
    const tag = readSessionTag(call.meta.session)
    return tag.ok ? send(edge, name, message, call, adjust, tag.value) : tag
  }

export async function send<Name extends RequestRpc>(
  edge: Edge,
  name: Name,
  message: RequestOf<Name>,
  call: Pick<Call, 'signal' | 'stages' | 'recipient'>,
  adjust = unchanged,
  session: SessionTag | null = null,
): Promise<Result<ResponseOf<Name>>> {
  const answer = await askNode(edge, name, message, call, adjust, session)
  if (!answer.ok) return answer
  const { header, reply } = answer.value
  return ok(toResponse(responseHeader(edge, header), reply) as ResponseOf<Name>)
}

/** What the node was asked, and what it answered. */
export interface Answered {
  readonly request: ClientRequest
  readonly header: ReplyHeader
  readonly reply: Reply
}

export async function askNode<Name extends RequestRpc>(
  edge: Edge,
  name: Name,
  message: RequestOf<Name>,
  call: Pick<Call, 'signal' | 'stages' | 'recipient'>,
  adjust: Adjust,
  session: SessionTag | null,
): Promise<Result<Answered>> {
  const request = requestFor(edge, name, message, adjust, session)
  if (!request.ok) return request
  const result = await edge.node.request(request.value, queuedOptions(edge, call))
  if (!result.ok) return result
  const { header } = result.value
  return ok({ request: request.value, header, reply: replyOf(result.value) })
}

/** The message as a request to the node, after all checks that need no data. */
export function requestFor<Name extends RequestRpc>(
  edge: Edge,
  name: Name,
  message: RequestOf<Name>,
  adjust: Adjust,
  session: SessionTag | null,
): Result<ClientRequest> {
  const prepared = toClientRequest(
    name,
    message,
    session === null ? NO_HEADER : { authRevision: null, session },
  )
  if (!prepared.ok) return prepared
  const refusal = checkRequest(prepared.value, edge.limits)
  return refusal ?? checkSession(adjust(edge, prepared.value.request), session)
}

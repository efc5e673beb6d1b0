import type { IncomingMessage } from 'node:http'
import { ok, refuse, type KvError, type Result } from '@kvorum/model'
import type { Codec, Init, RequestRpc } from '@kvorum/protocol'
import type { Caller } from '../../auth/authService.js'
import type { Edge } from '../../edge/edge.js'
import { unaryRunner } from '../../edge/traced.js'
import { askNode, type Answered } from '../../rpc/forward.js'
import type { CallMeta, RequestOf } from '../../rpc/handler.js'
import { REGISTRY, type AnyUnary } from '../../rpc/registry.js'
import { readSessionTag } from '../../rpc/session.js'
import { callerOf, metaOf } from '../gateway.js'
import { recipientOf } from '../recipient.js'
import { basicOf, type Logins } from './logins.js'

/** Calls on behalf of one HTTP request, through the same rings as those of all clients. */
export interface Calls {
  /** By its name in the API. The answer is the node's own, not yet the message that other clients get. */
  ask<Name extends RequestRpc>(name: Name, message: Init<RequestOf<Name>>): Promise<Result<Answered>>
  /** The same with another handler behind the rings. */
  run<Value>(rpc: AnyUnary, message: object): Promise<Result<Value>>
  /** Whoever calls. */
  meta(): Promise<Result<CallMeta>>
}

const asAnswered = (rpc: AnyUnary): AnyUnary => ({
  ...rpc,
  handle: async (edge, message, call) => {
    // Leases do not belong to a session: one that is granted twice ends without keys.
    const tag = readSessionTag(rpc.name.startsWith('etcdserverpb.KV/') ? call.meta.session : '')
    if (!tag.ok) return tag
    return askNode(edge, rpc.name as RequestRpc, message as never, call, rpc.single!, tag.value)
  },
})

const UNARY: ReadonlyMap<string, AnyUnary> = new Map(
  REGISTRY.flatMap(rpc =>
    rpc.kind === 'unary' && rpc.single !== undefined ? [[rpc.name, asAnswered(rpc)] as const] : [],
  ),
)

export const unaryNamed = (name: RequestRpc): AnyUnary => UNARY.get(name)!

/**
 * `signal` aborts when the client has gone. `staysOpen`: the request goes on to wait for changes, so a large read gives its share of
 * the budget back at once, and later calls are allowed even if the token has expired since.
 */
export function callsOf(
  edge: Edge,
  logins: Logins,
  request: IncomingMessage,
  signal: AbortSignal,
  staysOpen: boolean,
): Calls {
  const runUnary = unaryRunner(edge, callerOf)
  const basic = basicOf(request.headers.authorization)
  const signedIn = async (): Promise<Result<CallMeta>> => {
    const sent = metaOf(request)
    if (basic === null || edge.node.auth()?.enabled !== true) return ok(sent)
    const token = await logins.tokenOf(basic, sent)
    return token.ok ? ok({ ...sent, token: token.value }) : token
  }
  let admitted: CallMeta | null = null
  const lasting = async (): Promise<Result<CallMeta>> => {
    if (admitted !== null) return ok(admitted)
    const caller = await signedIn()
    if (caller.ok) admitted = await withUser(edge, caller.value)
    return admitted === null ? caller : ok(admitted)
  }
  const meta = staysOpen ? lasting : signedIn
  const run = async <Value>(
    rpc: AnyUnary,
    message: object,
    again = basic !== null,
  ): Promise<Result<Value>> => {
    const caller = await meta()
    if (!caller.ok) return caller
    const wire = {
      decode: () => wholeMessage(edge, rpc.request, message),
      encode: (value: unknown) => value as Value,
    }
    const answered = staysOpen ? new AbortController() : null
    const recipient = recipientOf(answered?.signal ?? signal)
    const result = await runUnary(edge, rpc, { meta: caller.value, signal, recipient }, wire, request)
    answered?.abort()
    if (result.ok || !again || !isOldToken(result.error)) return result
    // Its client has a password and no other token: another one is got for it.
    await logins.forget(basic!, caller.value)
    admitted = null
    return run(rpc, message, false)
  }
  return { run, meta, ask: (name, message) => run(unaryNamed(name), message) }
}

/** Adds the user that the token names now. Null: it names nobody, or authentication is off. */
async function withUser({ auth, node }: Edge, meta: CallMeta): Promise<(CallMeta & Caller) | null> {
  const state = node.auth()
  if (state?.enabled !== true) return null
  const name = await auth.nameOf(node, meta, state)
  const admitted = name.ok ? state.users.get(name.value) : undefined
  return admitted === undefined ? null : { admitted, ...meta }
}

const isOldToken = ({ code, outcome }: KvError): boolean =>
  (code === 'authTokenInvalid' || code === 'authRevisionOld') && outcome === 'notApplied'

/** With the defaults of what was left out, and no larger than other clients may send it. */
function wholeMessage(edge: Edge, messages: Codec<unknown>, message: object): Result<unknown> {
  const bytes = messages.encode(message)
  return bytes.length > edge.limits.requestBytesMax ? refuse('requestTooLarge') : ok(messages.decode(bytes))
}

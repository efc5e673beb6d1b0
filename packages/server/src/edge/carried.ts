import type { Result } from '@kvorum/model'
import type { RpcName } from '@kvorum/protocol'
import { tokenOf } from '../auth/bearer.js'
import type { CallMeta, CarriedCall, Carry, Recipient } from '../rpc/handler.js'
import { LargeRange } from '../rpc/largeRange.js'
import { REGISTRY, type AnyUnary } from '../rpc/registry.js'
import type { CallSpan } from '../tracing/tracing.js'
import { UnaryCall, type Encoded } from './direct.js'
import type { Edge } from './edge.js'
import { endSpan } from './span.js'

const UNARY: ReadonlyMap<RpcName, AnyUnary> = new Map(
  REGISTRY.flatMap(handler => (handler.kind === 'unary' ? [[handler.name, handler]] : [])),
)

/** Calls that come in the messages of a stream go the way of all others, in the name of the stream's client. */
export const carrier =
  (edge: Edge, client: CallMeta): Carry =>
  (call, answered) => {
    const rpc = UNARY.get(call.name)
    if (rpc === undefined) throw new Error(`${call.name} cannot come in a stream`)
    const span = edge.tracing?.begin(rpc.labels, callerOf(call, client)) ?? null
    const carried = new Carried(edge, rpc, metaOf(call, client), call.recipient, span, answered)
    carried.begin(call.request)
    return () => carried.cancel()
  }

const callerOf = ({ fields }: CarriedCall, { host }: CallMeta) => ({
  traceparent: fields.get('traceparent') ?? '',
  tracestate: fields.get('tracestate') ?? '',
  host,
})

/** A session numbers single calls, so that one said of the whole stream means nothing. */
function metaOf({ fields }: CarriedCall, client: CallMeta): CallMeta {
  if (fields.size === 0) return client.session === '' ? client : { ...client, session: '' }
  const token = fields.get('token') ?? fields.get('authorization')
  return {
    ...client,
    requireLeader: fields.has('hasleader') ? fields.get('hasleader') === 'true' : client.requireLeader,
    clientVersion: fields.get('client-api-version') ?? client.clientVersion,
    session: fields.get('kvorum-session') ?? '',
    token: token === undefined ? client.token : tokenOf(token),
  }
}

class Carried extends UnaryCall {
  readonly #span: CallSpan | null
  readonly #answered: (result: Result<Encoded>) => void
  #over = false

  constructor(
    edge: Edge,
    rpc: AnyUnary,
    meta: CallMeta,
    recipient: Recipient,
    span: CallSpan | null,
    answered: (result: Result<Encoded>) => void,
  ) {
    super(edge, rpc, meta, recipient)
    this.#span = span
    this.#answered = answered
  }

  begin(request: Buffer): void {
    this.run(request)
  }

  cancel(): void {
    this.#over = true
    this.giveUp()
  }

  protected override respond(result: Result<Encoded>): void {
    if (!this.#over) this.#answered(result)
    else if (result.ok && result.value instanceof LargeRange) result.value.close()
  }

  protected override end(result: Result<Encoded>): void {
    super.end(result)
    if (this.#span !== null) endSpan(this.#span, result.ok ? null : result.error, this.rooms!)
  }
}

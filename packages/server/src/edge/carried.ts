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
  traceparent: valueOf(fields, 'traceparent') ?? '',
  tracestate: valueOf(fields, 'tracestate') ?? '',
  host,
})

/** A session numbers single calls, so that one said of the whole stream means nothing. */
function metaOf({ fields, session }: CarriedCall, client: CallMeta): CallMeta {
  if (fields.length === 0 && session === null && client.session === '') return client
  const token = valueOf(fields, 'token') ?? valueOf(fields, 'authorization')
  const hasLeader = valueOf(fields, 'hasleader')
  return {
    requireLeader: hasLeader === undefined ? client.requireLeader : hasLeader === 'true',
    clientVersion: valueOf(fields, 'client-api-version') ?? client.clientVersion,
    remote: client.remote,
    host: client.host,
    certificateName: client.certificateName,
    token: token === undefined ? client.token : tokenOf(token),
    session: session ?? valueOf(fields, 'kvorum-session') ?? '',
  }
}

/** Of the last field with this name, in any letter case. */
function valueOf(fields: CarriedCall['fields'], wanted: string): string | undefined {
  for (let at = fields.length - 1; at >= 0; at--) {
    const { name, value } = fields[at]!
    if (name.length === wanted.length && (name === wanted || name.toLowerCase() === wanted)) return value
  }
  return undefined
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

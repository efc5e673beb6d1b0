import type { KvError, Result } from '@kvorum/model'
import {
  errorFor,
  OUTCOME_HEADER,
  type CallFields,
  type CallStatus,
  type InProcessCalls,
} from '@kvorum/protocol'
import { tokenOf } from '../auth/bearer.js'
import type { CallMeta } from '../rpc/handler.js'
import { REGISTRY, type AnyHandler, type AnyStream, type AnyUnary } from '../rpc/registry.js'
import { LargeRange } from '../rpc/largeRange.js'
import { UnaryCall, type Encoded } from './direct.js'
import type { Edge } from './edge.js'
import { openStream } from './stream.js'

const HANDLERS: ReadonlyMap<string, AnyHandler> = new Map(
  REGISTRY.map(handler => [handler.rpc.path, handler]),
)

export const inProcessCalls = (edge: Edge): InProcessCalls => ({
  unary: (path, request, fields, answered) => {
    const call = new OwnCall(edge, handlerOf(path, 'unary'), metaOf(fields), answered)
    call.begin(request)
    return () => call.cancel()
  },
  stream: (path, fields, listener) => {
    const rpc = handlerOf(path, 'stream')
    const stream = openStream(edge, rpc, {
      meta: metaOf(fields),
      decode: input => rpc.request.decode(input as Buffer),
      write: (response, taken) => listener.message(rpc.response.encode(response as never), taken),
      end: error => listener.ended(error === null ? null : statusOf(error)),
      // Its few messages are taken as they come.
      flow: () => undefined,
    })
    return { send: stream.receive, halfClose: stream.halfClosed, cancel: stream.cancelled }
  },
})

function handlerOf(path: string, kind: 'unary'): AnyUnary
function handlerOf(path: string, kind: 'stream'): AnyStream
function handlerOf(path: string, kind: AnyHandler['kind']): AnyHandler {
  const handler = HANDLERS.get(path)
  if (handler?.kind !== kind) throw new Error(`there is no ${kind} call ${path}`)
  return handler
}

const metaOf = (fields: CallFields): CallMeta => ({
  requireLeader: fields('hasleader') === 'true',
  clientVersion: fields('client-api-version'),
  session: fields('kvorum-session'),
  remote: 'this process',
  host: 'this process',
  token: tokenOf(fields('token') || fields('authorization')),
  certificateName: null,
})

function statusOf(error: KvError): CallStatus {
  const { grpc: code, message: details } = errorFor(error)
  return { code, details, metadata: [[OUTCOME_HEADER, error.outcome]] }
}

class OwnCall extends UnaryCall {
  readonly #answered: (result: Uint8Array | CallStatus) => void
  #over = false

  constructor(
    edge: Edge,
    rpc: AnyUnary,
    meta: CallMeta,
    answered: (result: Uint8Array | CallStatus) => void,
  ) {
    super(edge, rpc, meta)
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
    if (!result.ok) return this.#end(statusOf(result.error))
    if (!(result.value instanceof LargeRange)) return this.#end(result.value)
    void wholeOf(result.value).then(
      bytes => this.#end(bytes),
      () => this.#end(BROKEN_OFF),
    )
  }

  #end(result: Uint8Array | CallStatus): void {
    if (!this.#over) this.#answered(result)
  }
}

/** As over gRPC: the caller may ask again. */
const BROKEN_OFF: CallStatus = { code: 14, details: 'a large response was interrupted', metadata: [] }

async function wholeOf(answer: LargeRange): Promise<Uint8Array> {
  try {
    const pieces = [answer.head]
    for await (const page of answer.pairs()) pieces.push(...page)
    return Buffer.concat([...pieces, answer.tail], answer.length)
  } finally {
    answer.close()
  }
}

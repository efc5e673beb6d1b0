import type { SessionTag } from '@kvorum/model'
import type { Init } from '@kvorum/protocol'
import type { CallKind } from './classify.js'
import type { Method } from './method.js'
import { checkNames } from './optionNames.js'
import type { CallOptions, Settings } from './options.js'
import type { OpenStream, StreamUse } from './transport.js'

/** What calls hand down: those of a program, and what only reads have. */
export interface CarriedOptions extends CallOptions {
  readonly maxAgeMs?: number
  /** A read that leaves no time for a second attempt. */
  readonly isPatient?: boolean
  /** Which write of which session it is. */
  readonly session?: SessionTag
  /** An earlier attempt at this write may have been applied. The response is then the one from that time. */
  readonly mayBeReplay?: boolean
  /** The caller finds out by itself what became of a write that got no response. */
  readonly needsNoSession?: boolean
}

/** Where a namespace is in the whole keyspace. */
export interface Part {
  /** The channel outside all namespaces. */
  readonly whole: Channel
  /** Includes the prefixes of the namespaces around it. */
  readonly prefix: Uint8Array
}

/** What carries the calls of a client: the transport, or a namespace in front of it. */
export interface Channel {
  readonly settings: Settings
  /** Aborted when the client is closed. */
  readonly closing: AbortSignal
  /** Set if its keys are those of a namespace. */
  readonly part?: Part | undefined
  /** The number of locks that fence its writes. Each wraps them in another transaction. */
  readonly fences?: number | undefined
  unary<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options?: CarriedOptions,
  ): Promise<Response>
  stream<Request, Response>(
    method: Method<Request, Response>,
    use?: StreamUse,
  ): Promise<OpenStream<Request, Response>>
}

/** A call whose options have no names but those of `name`. */
export async function callWith<Request, Response>(
  channel: Channel,
  name: Parameters<typeof checkNames>[0],
  method: Method<Request, Response>,
  request: Init<Request>,
  kind: CallKind,
  options: CallOptions,
): Promise<Response> {
  checkNames(name, options)
  return channel.unary(method, request, kind, options)
}

import { Metadata } from '@grpc/grpc-js'
import type { SessionTag } from '@kvorum/model'

/** What goes with a call besides its request: the token, a session, a trace. Names are in lower case. */
export type Headers = Readonly<Record<string, string>>

export const NO_HEADERS: Headers = Object.freeze({})

/** Empty if there is none. */
export const tokenIn = (headers: Headers): string => headers['token'] ?? ''

/** The form that the gRPC library takes. It is slow to build, so calls that share a stream do without it. */
export function metadataOf(headers: Headers): Metadata {
  const metadata = new Metadata()
  for (const name in headers) metadata.set(name, headers[name]!)
  return metadata
}

export function joined(some: Headers, others: Headers): Headers {
  if (some === NO_HEADERS) return others
  return others === NO_HEADERS ? some : { ...some, ...others }
}

export function withSession(headers: Headers, tag: SessionTag | null): Headers {
  if (tag === null) return headers
  return joined(headers, { 'kvorum-session': `${tag.session}:${tag.sequence}:${tag.acknowledgedBelow}` })
}

const PRINTABLE_ASCII = /^[ -~]*$/

/** Whether `metadataOf` would take the values. A tracer can put anything in them. */
export function arePrintable(headers: Headers): boolean {
  for (const name in headers) if (!PRINTABLE_ASCII.test(headers[name]!)) return false
  return true
}

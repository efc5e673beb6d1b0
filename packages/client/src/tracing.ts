import { status as Status } from '@grpc/grpc-js'
import { isError } from '@kvorum/model'
import type { Target } from './endpoint.js'
import { KvorumError } from './error.js'

/** The tracing interface that the client uses. Compatible with tracers from `@opentelemetry/api`. */
export interface Tracer {
  /** Starts a span as a child of the currently active span. */
  startSpan(name: string, options: SpanOptions): Span
}

export interface SpanOptions {
  /** `SpanKind.CLIENT` in `@opentelemetry/api`. */
  readonly kind: 2
  readonly attributes: Record<string, string | number>
}

export interface Span {
  spanContext(): SpanContext
  setAttributes(attributes: Record<string, string | number>): unknown
  /** Code 2 is `SpanStatusCode.ERROR` in `@opentelemetry/api`. */
  setStatus(status: { code: 2; message: string }): unknown
  end(): void
}

export interface SpanContext {
  readonly traceId: string
  readonly spanId: string
  readonly traceFlags: number
  readonly traceState?: { serialize(): string } | undefined
}

/** The span of one call, following OpenTelemetry's conventions for RPCs. */
export class CallSpan {
  readonly #span: Span

  /** `path`: /package.Service/Method. */
  constructor(tracer: Tracer, path: string) {
    const [, service = '', method = ''] = path.split('/')
    this.#span = tracer.startSpan(path.slice(1), {
      kind: 2,
      attributes: { 'rpc.system': 'grpc', 'rpc.service': service, 'rpc.method': method },
    })
  }

  /** The W3C Trace Context headers that let a server join the trace; empty if there is no trace. */
  get headers(): Readonly<Record<string, string>> {
    const { traceId, spanId, traceFlags, traceState } = this.#span.spanContext()
    if (/^0*$/.test(traceId)) return {}
    const traceparent = `00-${traceId}-${spanId}-${(traceFlags & 0xff).toString(16).padStart(2, '0')}`
    const tracestate = traceState?.serialize() ?? ''
    return tracestate === '' ? { traceparent } : { traceparent, tracestate }
  }

  /** `error` is null if the call succeeded. */
  end(target: Target | null, error: unknown): void {
    const span = this.#span
    if (target !== null) span.setAttributes(placeOf(target))
    if (error === null) span.setAttributes({ 'rpc.grpc.status_code': Status.OK })
    else {
      const { code, grpcStatus } =
        error instanceof KvorumError ? error : { code: 'aborted', grpcStatus: null }
      span.setAttributes({
        'error.type': code,
        ...(grpcStatus === null ? {} : { 'rpc.grpc.status_code': grpcStatus }),
      })
      span.setStatus({ code: 2, message: isError(error) ? error.message : code })
    }
    span.end()
  }
}

function placeOf({ address }: Target): Record<string, string | number> {
  const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? []
  return host === undefined || port === undefined
    ? { 'server.address': address.replace(/^unix:/, '') }
    : { 'server.address': host, 'server.port': Number(port) }
}

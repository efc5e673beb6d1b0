import type { Init, pb } from '@kvorum/protocol'
import type { CarriedOptions } from '../channel.js'
import type { CallKind } from '../classify.js'
import type { Endpoints } from '../endpoints.js'
import { METHODS, type Method } from '../method.js'
import { quietly } from '../quietly.js'
import { CallSpan, type Tracer } from '../tracing.js'
import type { Transport } from '../transport.js'
import type { Ask } from './ask.js'
import { leaderKeyOf } from './leaderKey.js'
import { Leaders } from './leaders.js'
import { isAnswer } from './probe.js'
import { Route, type Suits } from './route.js'

/** Says of each call which server suits it, learns from how it went, and traces it. With one server and no tracer it does nothing. */
export class Guide {
  readonly #transport: Transport
  readonly #endpoints: Endpoints
  /** Null: writes go to any server, as reads do. */
  readonly #leaders: Leaders | null
  readonly #tracer: Tracer | null

  constructor(transport: Transport, endpoints: Endpoints, toLeader: boolean, tracer: Tracer | null) {
    const ask: Ask = (target, method, request) => transport.aside(target, method, request)
    endpoints.ask = ask
    this.#transport = transport
    this.#endpoints = endpoints
    this.#leaders = toLeader ? new Leaders(endpoints, ask, transport.settings.clock) : null
    this.#tracer = tracer
  }

  /** `given`: by who has more to say of where it goes. */
  unary<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options?: CarriedOptions,
    given: Route | null = null,
  ): Promise<Response> {
    return this.#endpoints.isOne && this.#tracer === null
      ? this.#transport.unary(method, request, kind, options)
      : this.#guided(method, request, kind, options, given ?? routeOf(method.path, request, kind))
  }

  async #guided<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CarriedOptions | undefined,
    route: Route,
  ): Promise<Response> {
    route.suits ??= this.#toLeader(method.path, request, kind)
    const tracer = this.#tracer
    const span = tracer && quietly(() => new CallSpan(tracer, method.path))
    route.headers = span && quietly(() => span.headers)
    try {
      const answer = await this.#transport.unary(method, request, kind, options, route)
      route.ends(true)
      this.#leaders?.heard(termOf(answer))
      if (span !== null) quietly(() => span.end(route.target, null))
      return answer
    } catch (error) {
      route.ends(isAnswer(error))
      if (span !== null) quietly(() => span.end(route.target, error))
      throw error
    }
  }

  #toLeader(path: string, request: unknown, kind: CallKind): Suits | null {
    const leaders = this.#leaders
    const key = leaders === null || kind === 'read' ? null : leaderKeyOf(path, request)
    return key === null ? null : among => leaders!.of(key, among)
  }
}

function routeOf(path: string, request: unknown, kind: CallKind): Route {
  const route = new Route(kind)
  route.mayJoin =
    path === METHODS.range.path && ((request as Init<pb.RangeRequest>).range_end?.length ?? 0) === 0
  return route
}

const termOf = (answer: unknown): number =>
  (answer as { readonly header?: pb.ResponseHeader | null }).header?.raft_term ?? 0

import { misfitOf, rpcNamed, type Init, type pb, type RpcName } from '@kvorum/protocol'
import type { CallKind } from './classify.js'
import type { Endpoints } from './endpoints.js'
import { invalid } from './error.js'
import { LIST_ALARMS } from './maintenance.js'
import { METHODS, type Method } from './method.js'
import { settingsOf, type CallOptions, type AnyConnectOptions } from './options.js'
import { responsesOf } from './responses.js'
import { Guide } from './servers/guide.js'
import { openEndpoints } from './servers/open.js'
import { Transport } from './transport.js'

type Messages = pb.Messages
export type RawRequest<Name extends RpcName> = Init<Messages[pb.Rpcs[Name]['request']]>
export type RawResponse<Name extends RpcName> = Messages[pb.Rpcs[Name]['response']]

/**
 * A bidirectional stream. It closes when the server ends it, when you break out of the loop, or when you call `cancel`.
 */
export interface RawStream<Request, Response> extends AsyncIterable<Response> {
  send(request: Request): void
  /** Tells the server that no more requests will be sent. Responses can still be read. */
  halfClose(): void
  cancel(): void
  /** Takes the `cancel_reason` of a watch. True if only the token was refused, and the next stream will get a new one. */
  renewsToken(reason: string): boolean
}

/**
 * A low-level client that exposes the API's messages, including their headers, for tools that print or forward
 * responses. It fails over between servers like KvorumClient, but has no exactly-once writes, and `toLeader` defaults
 * to false.
 */
export class RawClient {
  readonly #transport: Transport
  readonly #endpoints: Endpoints
  readonly #guide: Guide

  constructor(options: AnyConnectOptions) {
    const settings = settingsOf(options)
    this.#endpoints = openEndpoints(options, settings)
    this.#transport = new Transport(settings, this.#endpoints, options.auth)
    // What prints or forwards single calls would not live to see who leads.
    this.#guide = new Guide(
      this.#transport,
      this.#endpoints,
      options.toLeader ?? false,
      options.tracer ?? null,
    )
  }

  /** Resolves once at least one server is connected. Rejects with ERR_KV_NOT_CONNECTED if none can be reached. */
  async ready(timeoutMs = this.#transport.settings.timeoutMs): Promise<void> {
    await this.#endpoints.acquire(timeoutMs)
  }

  call<Name extends RpcName>(
    name: Name,
    request: RawRequest<Name>,
    options: CallOptions = {},
  ): Promise<RawResponse<Name>> {
    const method = methodNamed(name)
    checkMessage(name, request)
    // A server may be slow to list alarms, and where there is only one, giving up early gains nothing.
    if (listsAlarms(name, request))
      return this.#guide.unary(method, request, 'read', { isPatient: this.#endpoints.isOne, ...options })
    const kind: CallKind = READS.has(name) ? 'read' : 'write'
    return this.#guide.unary(method, request, kind, options)
  }

  /** Opens a stream to one server. If the connection is lost, reading rejects, and the caller has to open a new stream. */
  async stream<Name extends RpcName>(name: Name): Promise<RawStream<RawRequest<Name>, RawResponse<Name>>> {
    const { stream, fail, renewed } = await this.#transport.stream(methodNamed(name))
    return {
      send: request => {
        checkMessage(name, request)
        stream.write(request)
      },
      halfClose: () => void stream.end(),
      cancel: () => stream.cancel(),
      renewsToken: renewed,
      [Symbol.asyncIterator]: () => responsesOf(stream, fail),
    }
  }

  async close(): Promise<void> {
    this.#transport.close()
  }
}

const READS: ReadonlySet<RpcName> = new Set([
  'etcdserverpb.KV/Range',
  'etcdserverpb.Lease/LeaseTimeToLive',
  'etcdserverpb.Lease/LeaseLeases',
  'etcdserverpb.Cluster/MemberList',
  'etcdserverpb.Maintenance/HashKV',
  'etcdserverpb.Maintenance/Status',
  'etcdserverpb.Auth/AuthStatus',
  'etcdserverpb.Auth/UserGet',
  'etcdserverpb.Auth/UserList',
  'etcdserverpb.Auth/RoleGet',
  'etcdserverpb.Auth/RoleList',
  'kvorum.v1.Past/RevisionAt',
  'kvorum.v1.Report/Cluster',
  'kvorum.v1.Report/Events',
  'kvorum.v1.Shard/List',
  'kvorum.v1.Shard/Plan',
])

function listsAlarms(name: RpcName, request: unknown): boolean {
  if (name !== 'etcdserverpb.Maintenance/Alarm') return false
  const { action } = request as Init<pb.AlarmRequest>
  return action === undefined || action === LIST_ALARMS.action
}

function checkMessage(name: RpcName, message: unknown): void {
  const misfit = misfitOf(rpcNamed(name).request, message)
  if (misfit !== null) throw invalid(misfit)
}

const BY_PATH: ReadonlyMap<string, unknown> = new Map(
  Object.values(METHODS).map(method => [method.path, method]),
)

function methodNamed<Name extends RpcName>(
  name: Name,
): Method<Messages[pb.Rpcs[Name]['request']], RawResponse<Name>> {
  const method = BY_PATH.get(`/${name}`)
  if (method === undefined) throw invalid(`this client does not support the method ${name}`)
  return method as Method<Messages[pb.Rpcs[Name]['request']], RawResponse<Name>>
}

import type { Init } from '@kvorum/protocol'
import { isOn } from './arguments.js'
import { callWith, type Channel } from './channel.js'
import type { CallKind } from './classify.js'
import { parseEndpoint, type Target } from './endpoint.js'
import type { Endpoints } from './endpoints.js'
import { invalid } from './error.js'
import { FreshChannel } from './freshChannel.js'
import { KeepAlive } from './keepAlive.js'
import { Keyspace } from './keyspace.js'
import { follow, unfollow, type Follower } from './linkedSignal.js'
import {
  alarmOf,
  disarmRequest,
  hashKvOf,
  LIST_ALARMS,
  selectorOf,
  type Alarm,
  type HashKv,
} from './maintenance.js'
import { memberOf, statusOf, urlsOf, type Member, type Status } from './members.js'
import { METHODS, type Method } from './method.js'
import { idOf, wholeNumber } from './numbers.js'
import { checkNames } from './optionNames.js'
import type { OwnServer } from './ownCalls.js'
import { settingsOf, type AnyConnectOptions, type CallOptions } from './options.js'
import { once } from './onceOnly/onceChannel.js'
import { Guide } from './servers/guide.js'
import { openEndpoints, openerOf, refuserOf } from './servers/open.js'
import { snapshotPieces, type SnapshotPiece } from './snapshot.js'
import { Transport } from './transport.js'
import { Users } from './users.js'

/**
 * A connection to a cluster. Failed reads are retried on other servers until the call times out or runs out of
 * attempts. So are puts, deletes and transactions when the servers can apply them exactly once; see `exactlyOnce`. Any
 * other write is retried only if it is known to have had no effect. If a write may have been applied and cannot be
 * retried, it rejects with `indeterminate` set, and the caller decides what to do.
 */
export class KvorumClient extends Keyspace {
  readonly #channel: Channel
  readonly #transport: Transport
  readonly #endpoints: Endpoints
  readonly #endpointOf: (text: string) => Target
  readonly #keepAlive: KeepAlive

  /**
   * Creates a client without waiting for a connection; most programs use `connect` instead. `servers` maps addresses to
   * in-process servers that replace the endpoints. With `isOffline`, no other server is ever dialled. Both are meant for
   * `kvorum/embed` and `kvorum/testing`.
   */
  constructor(
    options: AnyConnectOptions,
    servers: ReadonlyMap<string, OwnServer> | null = null,
    isOffline = false,
  ) {
    const settings = settingsOf(options)
    const endpoints = openEndpoints(options, settings, servers)
    const transport = new Transport(settings, endpoints, options.auth)
    const guide = new Guide(transport, endpoints, options.toLeader ?? true, options.tracer ?? null)
    const fresh = new FreshChannel(transport, guide)
    const keepAlive = new KeepAlive(transport)
    const channel = once(fresh, transport, options.exactlyOnce)
    super(channel, keepAlive)
    this.#channel = channel
    this.#transport = transport
    this.#endpoints = endpoints
    this.#endpointOf = isOffline ? refuserOf(endpoints) : openerOf(options, settings)
    this.#keepAlive = keepAlive
  }

  // --- the cluster

  /** Users, roles and permissions. */
  get users(): Users {
    return new Users(this.#channel)
  }

  /** Lists the members of the cluster. With `serializable`, one server responds from its own, possibly stale, list. */
  async members(options: { readonly serializable?: boolean } & CallOptions = {}): Promise<readonly Member[]> {
    const request = { linearizable: options?.serializable !== true }
    const message = await this.#call('members', METHODS.memberList, request, 'read', options)
    return message.members.map(memberOf)
  }

  /** Adds a member and resolves with it, including its new id. Then start the member with an empty data directory. */
  async addMember(
    peerUrls: readonly string[],
    options: { readonly learner?: boolean } & CallOptions = {},
  ): Promise<Member> {
    const request = { peerURLs: urlsOf(peerUrls), isLearner: isOn(options?.learner) }
    const message = await this.#call('addMember', METHODS.memberAdd, request, 'write', options)
    if (message.member === null) throw invalid('the response does not include the new member')
    return memberOf(message.member)
  }

  /**
   * Removes a member permanently: its process exits, and its id is never reused. Resolves with the remaining members.
   */
  async removeMember(id: bigint, options: CallOptions = {}): Promise<readonly Member[]> {
    const message = await this.#call('call', METHODS.memberRemove, { ID: idOf('id', id) }, 'write', options)
    return message.members.map(memberOf)
  }

  /** Changes the peer URLs of a member. Resolves with all members. */
  async updateMember(
    id: bigint,
    peerUrls: readonly string[],
    options: CallOptions = {},
  ): Promise<readonly Member[]> {
    const request = { ID: idOf('id', id), peerURLs: urlsOf(peerUrls) }
    const message = await this.#call('call', METHODS.memberUpdate, request, 'write', options)
    return message.members.map(memberOf)
  }

  /** Promotes a learner to a voting member. The learner must have caught up. Resolves with all members. */
  async promoteMember(id: bigint, options: CallOptions = {}): Promise<readonly Member[]> {
    const message = await this.#call('call', METHODS.memberPromote, { ID: idOf('id', id) }, 'write', options)
    return message.members.map(memberOf)
  }

  /** Transfers leadership to the voting member `to`. `leader` must be the endpoint of the current leader. */
  async moveLeader(leader: string, to: bigint, options: CallOptions = {}): Promise<void> {
    checkNames('call', options)
    const request = { targetID: idOf('to', to) }
    await this.#withEndpoint(leader, target =>
      this.#transport.unaryTo(target, METHODS.moveLeader, request, 'write', options),
    )
  }

  /**
   * Returns the status of the server at `endpoint`, which need not be one of the client's endpoints. Without
   * `endpoint`, any server responds.
   */
  async status(endpoint?: string, options: CallOptions = {}): Promise<Status> {
    if (endpoint === undefined) {
      return statusOf(await this.#call('call', METHODS.status, {}, 'read', options))
    }
    checkNames('call', options)
    return statusOf(
      await this.#withEndpoint(endpoint, target =>
        this.#transport.unaryTo(target, METHODS.status, {}, 'read', options),
      ),
    )
  }

  // --- maintenance

  /**
   * Discards the history before `revision`. With `physical`, resolves only once it has been removed from the server's
   * disk.
   */
  async compact(
    revision: number,
    options: { readonly physical?: boolean } & CallOptions = {},
  ): Promise<void> {
    const request = { revision: wholeNumber('revision', revision), physical: isOn(options?.physical) }
    await this.#call('compact', METHODS.compact, request, 'write', options)
  }

  /** Lists the lease ids of all clients, as known to the server that responds. */
  async leases(options: CallOptions = {}): Promise<bigint[]> {
    const message = await this.#call('call', METHODS.leases, {}, 'read', options)
    return message.leases.map(lease => lease.ID)
  }

  /** The active alarms of all members. */
  async alarms(options: CallOptions = {}): Promise<readonly Alarm[]> {
    const message = await this.#call('call', METHODS.alarm, LIST_ALARMS, 'read', options)
    return message.alarms.map(alarmOf)
  }

  /** Clears one alarm, or all, and resolves with those cleared. If the cause remains, the alarm may be raised again. */
  async disarm(meant?: Alarm, options: CallOptions = {}): Promise<readonly Alarm[]> {
    const isMeant = selectorOf(meant)
    const { alarms } = await this.#call('call', METHODS.alarm, LIST_ALARMS, 'read', options)
    const gone: Alarm[] = []
    for (const each of alarms.filter(isMeant)) {
      const message = await this.#call('call', METHODS.alarm, disarmRequest(each), 'write', options)
      gone.push(...message.alarms.map(alarmOf))
    }
    return gone
  }

  /** Returns a hash of one server's data, for comparing members. `revision` defaults to the server's latest. */
  async hashKv(
    endpoint: string,
    options: { readonly revision?: number } & CallOptions = {},
  ): Promise<HashKv> {
    checkNames('hashKv', options)
    const request = { revision: wholeNumber('revision', options.revision ?? 0) }
    return hashKvOf(
      await this.#withEndpoint(endpoint, target =>
        this.#transport.unaryTo(target, METHODS.hashKv, request, 'read', options),
      ),
    )
  }

  /**
   * Shrinks the database file of an etcd server, which blocks requests while it runs. kvorum servers never need this.
   */
  async defragment(endpoint: string, options: CallOptions = {}): Promise<void> {
    checkNames('call', options)
    await this.#withEndpoint(endpoint, target =>
      this.#transport.unaryTo(target, METHODS.defragment, {}, 'write', options),
    )
  }

  /**
   * Streams a backup of one server's data, in etcd's snapshot format. If the connection is lost, the iterator rejects;
   * the download is not resumed on another server.
   */
  snapshot(options: Pick<CallOptions, 'signal'> = {}): AsyncGenerator<SnapshotPiece, void, undefined> {
    checkNames('snapshot', options)
    return snapshotPieces(this.#transport, options.signal)
  }

  /**
   * Returns the revision that was current at `time` (a Date, or milliseconds since the epoch), for use as the
   * `revision` of a read. Returns null if the cluster has no record of that time. Members record their revision once a
   * second. Not supported by etcd.
   */
  async revisionAt(time: Date | number, options: CallOptions = {}): Promise<number | null> {
    const at = Math.floor(Number(time ?? NaN))
    if (!Number.isSafeInteger(at))
      throw invalid('the time must be a valid Date, or milliseconds since the epoch')
    const { found } = await this.#call('call', METHODS.revisionAt, { time: at }, 'read', options)
    return found === null ? null : found.revision
  }

  /** `name`: of the options that the call may have. */
  #call<Request, Response>(
    name: Parameters<typeof callWith>[1],
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CallOptions,
  ): Promise<Response> {
    return callWith(this.#channel, name, method, request, kind, options)
  }

  async #withEndpoint<Value>(endpoint: string, ask: (target: Target) => Promise<Value>): Promise<Value> {
    const { target: asked } = parseEndpoint(endpoint)
    const known = this.#endpoints.all.find(({ address }) => address === asked)
    const target = known ?? this.#endpointOf(endpoint)
    try {
      return await ask(target)
    } finally {
      if (known === undefined) target.close()
    }
  }

  /** Resolves once at least one server is connected. Rejects with ERR_KV_NOT_CONNECTED if none can be reached. */
  async ready(timeoutMs = this.#transport.settings.timeoutMs): Promise<void> {
    await this.#endpoints.acquire(timeoutMs)
  }

  /**
   * Ends all watches, stops renewing leases, and rejects pending calls with ERR_KV_CLOSED. Leases are not revoked: they
   * expire after their TTL, along with any locks that depend on them. Their signals are aborted immediately.
   */
  async close(): Promise<void> {
    this.#transport.close()
    await this.#keepAlive.close()
  }

  /** Begins to close the client, whose calls then name the failure of its node. @internal */
  closeBecause(failure: Error): void {
    this.#transport.close(failure)
  }

  /** The signal may outlive the client, and must not keep it in memory. @internal */
  closeOnAbort(signal: AbortSignal): void {
    const follower: Follower = { abort: () => void this.close() }
    follow(signal, follower)
    this.#transport.closing.addEventListener('abort', () => unfollow(signal, follower))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/**
 * Creates a client and resolves once at least one server is connected. Rejects with ERR_KV_INVALID_ARGUMENT if the
 * options are invalid, and with ERR_KV_NOT_CONNECTED if no server can be reached.
 */
export async function connect(options: AnyConnectOptions): Promise<KvorumClient> {
  checkNames('connect', options)
  options.signal?.throwIfAborted()
  const client = new KvorumClient(options)
  if (options.signal) client.closeOnAbort(options.signal)
  try {
    await client.ready()
    options.signal?.throwIfAborted()
    return client
  } catch (error) {
    await client.close()
    options.signal?.throwIfAborted()
    throw error
  }
}

import { connectivityState, type ChannelCredentials, type ChannelOptions, type Client } from '@grpc/grpc-js'
import type { Clock } from './clock.js'
import { invalid } from './error.js'
import { grpcClient } from './grpcClient.js'
import { ownCalls, type OwnServer } from './ownCalls.js'
import { Standing } from './servers/standing.js'

/** The calls that the client makes, as the gRPC library has them. */
export type GrpcCalls = Pick<Client, 'makeUnaryRequest' | 'makeBidiStreamRequest'>

/** One server, however it is reached. */
export interface Target {
  readonly address: string
  readonly client: GrpcCalls
  /** Also sets an idle connection going. */
  readonly state: connectivityState
  readonly standing: Standing
  /** Beside the other servers, where the calls are shared out by weight. */
  weight: number
  /** Connected servers can still be of no use, cut off from the others: leave this one alone for a while. */
  avoid(): void
  /** When a call is late that may take so long, as `client` reckons time. */
  deadlineIn(timeoutMs: number): number
  /** Null once connected, or why not: the attempt failed, or `timeoutMs` passed. */
  ready(timeoutMs: number): Promise<string | null>
  close(): void
}

/** A server in this process: there is no connection that could break. */
export class OwnTarget implements Target {
  readonly address: string
  readonly client: GrpcCalls
  readonly state = connectivityState.READY
  readonly standing: Standing
  weight = 1
  readonly #clock: Clock
  readonly #isAlone: boolean

  constructor(address: string, server: OwnServer, clock: Clock, isAlone: boolean) {
    this.address = address
    this.client = ownCalls(server, clock)
    this.standing = new Standing(clock)
    this.#clock = clock
    this.#isAlone = isAlone
  }

  avoid(): void {
    // There is nobody else to go to.
    if (!this.#isAlone) this.standing.failed()
  }

  deadlineIn(timeoutMs: number): number {
    return this.#clock.now() + timeoutMs
  }

  ready(): Promise<null> {
    return Promise.resolve(null)
  }

  close(): void {}
}

/** One server: its address and one connection to it, kept by the gRPC library. */
export class Endpoint implements Target {
  /** See Address.target. */
  readonly address: string
  readonly client: Client
  readonly standing: Standing
  weight = 1
  #isClosed = false

  constructor(address: string, credentials: ChannelCredentials, options: ChannelOptions, clock: Clock) {
    this.address = address
    this.client = grpcClient(address, credentials, { ...CHANNEL, ...options })
    this.standing = new Standing(clock)
  }

  get state(): connectivityState {
    // Asked to connect, the library brings even a closed channel back, and keeps it connected for good.
    return this.#isClosed ? connectivityState.SHUTDOWN : this.client.getChannel().getConnectivityState(true)
  }

  avoid(): void {
    this.standing.failed()
  }

  deadlineIn(timeoutMs: number): number {
    return Date.now() + timeoutMs
  }

  async ready(timeoutMs: number): Promise<string | null> {
    const channel = this.client.getChannel()
    const deadline = Date.now() + timeoutMs
    for (;;) {
      const { state } = this
      switch (state) {
        case connectivityState.READY:
          return null
        case connectivityState.SHUTDOWN:
          return `${this.address}: closed`
        case connectivityState.TRANSIENT_FAILURE:
          return `${this.address}: connection failed`
        default: {
          const changed = await new Promise<boolean>(resolve => {
            channel.watchConnectivityState(state, deadline, error => resolve(error === undefined))
          })
          if (!changed) return `${this.address}: no connection within ${Math.round(timeoutMs)} ms`
        }
      }
    }
  }

  close(): void {
    this.#isClosed = true
    this.client.close()
  }
}

const CHANNEL: ChannelOptions = {
  // Every repetition is ours to decide: the library's own would also repeat writes.
  'grpc.enable_retries': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_channelz': 0,
  'grpc.enable_http_proxy': 0,
  // Servers bound requests; an answer is as large as the request asked for.
  'grpc.max_receive_message_length': -1,
  'grpc.max_send_message_length': -1,
  // etcd's servers punish pings that come faster than every five seconds.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  'grpc.keepalive_permit_without_calls': 0,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 2_000,
}

export interface Address {
  /** As the gRPC library takes it: host:port, or unix:path. */
  readonly target: string
  /** Null: none was written. */
  readonly scheme: 'http' | 'https' | 'unix' | 'unixs' | null
}

/**
 * host, host:port, http://host:port or https://host:port; the port is 2379 where none is given. Or a socket file, as etcd writes
 * it: behind unix:// or unixs:// (with TLS) all is the path.
 */
export function parseEndpoint(text: string): Address {
  // A missing one would otherwise be the host "undefined".
  if (typeof text !== 'string') throw invalid(`an endpoint must be a string, not ${typeof text}`)
  const [, socket, path] = /^(unixs?):\/\/(.+)$/.exec(text) ?? []
  if (path !== undefined) return { target: `unix:${path}`, scheme: socket as 'unix' | 'unixs' }
  const [, scheme, host, port] =
    /^(?:(https?):\/\/)?(\[[\da-fA-F:.]+\]|[^:/?#\s]+)(?::(\d+))?\/?$/.exec(text) ?? []
  if (host === undefined)
    throw invalid(`'${text}' is not an endpoint; use a form such as http://127.0.0.1:2379`)
  return { target: `${host}:${port ?? '2379'}`, scheme: (scheme as Address['scheme'] | undefined) ?? null }
}

import {
  KvorumClient,
  KvorumError,
  RawClient,
  type ConnectOptions as ClientOptions,
  type Logger,
} from '@kvorum/client'
import type { Connection, ConnectOptions } from './connection.js'
import { diagnose } from './diagnosis/diagnose.js'
import { readTls } from './tlsFiles.js'
import {
  keepAliveResponses,
  pastResponses,
  rangePieces,
  snapshotResponses,
  watchResponses,
  type StreamSource,
} from './streams.js'

/** Connects to any of the endpoints; rejects when none can be reached in time. */
export async function connect(options: ConnectOptions): Promise<Connection> {
  const settings = {
    endpoints: options.endpoints,
    timeoutMs: options.requestTimeoutMs,
    connectTimeoutMs: options.dialTimeoutMs,
    ...(options.attemptTimeoutMs === undefined ? {} : { attemptTimeoutMs: options.attemptTimeoutMs }),
    ...(options.auth === null ? {} : { auth: options.auth }),
    ...(options.tls === null ? {} : { tls: readTls(options.tls) }),
    ...(options.debug ? { logger: DEBUG } : {}),
    channelOptions: channelOptionsOf(options),
  }
  const client = new RawClient(settings)
  const streams: StreamSource = { servers: options.endpoints.length, stream: name => client.stream(name) }
  let locking: KvorumClient | null = null
  try {
    await client.ready(options.dialTimeoutMs)
  } catch (error) {
    await client.close()
    throw await explained(error, options)
  }
  return {
    call: (name, request, timeoutMs) =>
      client
        .call(name, request, timeoutMs === undefined ? {} : { timeoutMs })
        .catch(async (error: unknown) => {
          throw isOverBound(error, options) ? tooLarge(error, options) : await explained(error, options)
        }),
    rangeStream: request => explainedStream(rangePieces(client, request), options),
    watch: (request, control) => explainedStream(watchResponses(client, request, control), options),
    keepAlive: (lease, firstMs = 0) => explainedStream(keepAliveResponses(streams, lease, firstMs), options),
    snapshot: () => explainedStream(snapshotResponses(client), options),
    fetchPast: request => explainedStream(pastResponses(client, request), options),
    lock: (name, lockOptions) => (locking ??= new KvorumClient(settings)).lock(name, lockOptions),
    close: async () => {
      await locking?.close()
      await client.close()
    },
  }
}

/** The same error, in words that name the cause. */
async function explained(error: unknown, options: ConnectOptions): Promise<unknown> {
  if (!(error instanceof KvorumError) || options.isHasty === true) return error
  const { code, grpcStatus, retryable, outcome } = error
  const facts = { grpcStatus, retryable, outcome, cause: error }
  if (code === 'ERR_KV_NOT_CONNECTED') return new KvorumError(code, await diagnose(options), facts)
  if (!/^Deadline exceeded/i.test(error.message)) return error
  const late = `no answer within --command-timeout=${options.requestTimeoutMs}ms`
  return new KvorumError(
    code,
    `${late}; too many members may be down or cut off (${lateDetail(error.message)})`,
    facts,
  )
}

/** The gRPC library's timings are those of the last attempt, so they seem to contradict --command-timeout. */
function lateDetail(message: string): string {
  const address = /remote_addr=([^,]+)/.exec(message)?.[1]
  return address === undefined ? message : `last asked: ${address}`
}

async function* explainedStream<Value>(
  source: AsyncGenerator<Value, void, undefined>,
  options: ConnectOptions,
): AsyncGenerator<Value, void, undefined> {
  try {
    yield* source
  } catch (error) {
    throw await explained(error, options)
  }
}

/** A server refuses an answer above its own limit with the same code, and --max-recv-bytes does not help with that. */
const isOverBound = (error: unknown, { responseBytesMax: max }: ConnectOptions): error is KvorumError =>
  error instanceof KvorumError &&
  error.code === 'ERR_KV_RESPONSE_TOO_LARGE' &&
  error.message.endsWith(`vs ${max})`)

function tooLarge(cause: KvorumError, { responseBytesMax }: ConnectOptions): KvorumError {
  const { code, grpcStatus, outcome } = cause
  const message = `the response is larger than --max-recv-bytes=${responseBytesMax}`
  return new KvorumError(code, message, { grpcStatus, outcome, cause })
}

const say = (facts: object, text: string): void =>
  void process.stderr.write(`${text} ${JSON.stringify(facts)}\n`)
const DEBUG: Logger = { debug: say, info: say, warn: say, error: say }

/** etcd's servers hang up on who tries a quiet connection more often. */
const KEEP_ALIVE_LEAST_MS = 10_000

const channelOptionsOf = (options: ConnectOptions): NonNullable<ClientOptions['channelOptions']> => ({
  'grpc.keepalive_time_ms': Math.max(options.keepAliveMs, KEEP_ALIVE_LEAST_MS),
  'grpc.keepalive_timeout_ms': options.keepAliveTimeoutMs,
  ...(options.requestBytesMax === 0 ? {} : { 'grpc.max_send_message_length': options.requestBytesMax }),
  ...(options.responseBytesMax === 0 ? {} : { 'grpc.max_receive_message_length': options.responseBytesMax }),
})

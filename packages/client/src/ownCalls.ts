import { status as Status, type Metadata, type ServiceError } from '@grpc/grpc-js'
import type { CallFields, CallStatus, InProcessCalls } from '@kvorum/protocol'
import { TIMER_MAX_MS, type Clock } from './clock.js'
import type { GrpcCalls } from './endpoint.js'
import { CANCELLED, errorOf, NOBODY, VirtualStream, type Decode, type Encode } from './virtualStream.js'

/** A server in this process; null while it does not run. */
export type OwnServer = () => InProcessCalls | null

/** The calls of a client, made to a server in this process. Their deadlines are times of the client's clock. */
export const ownCalls = (current: OwnServer, clock: Clock): GrpcCalls => {
  const calls = {
    makeUnaryRequest: (
      path: string,
      encode: Encode,
      decode: Decode,
      message: unknown,
      metadata: Metadata,
      options: { readonly deadline: number },
      callback: (error: ServiceError | null, response?: unknown) => void,
    ) => {
      const calls = current()
      let over = false
      const end = (error: ServiceError | null, response?: unknown): void => {
        if (over) return
        over = true
        stopWaiting()
        callback(error, response)
      }
      const giveUp = (reason: CallStatus): void => {
        if (over) return
        stop()
        end(errorOf(reason))
      }
      const stopWaiting = clock.timer(Math.min(options.deadline - clock.now(), TIMER_MAX_MS), () =>
        giveUp(LATE),
      )
      const stop =
        calls === null
          ? soon(() => end(errorOf(NOBODY)))
          : calls.unary(path, encode(message), fieldsOf(metadata), result =>
              result instanceof Uint8Array ? end(null, decode(result)) : end(errorOf(result)),
            )
      return { cancel: () => giveUp(CANCELLED) }
    },
    makeBidiStreamRequest: (path: string, encode: Encode, decode: Decode, metadata: Metadata) =>
      new VirtualStream(
        encode,
        decode,
        listener => current()?.stream(path, fieldsOf(metadata), listener) ?? null,
      ),
  }
  // Of what the library's calls take and give, the client uses no more than this.
  return calls as unknown as GrpcCalls
}

const LATE: CallStatus = { code: Status.DEADLINE_EXCEEDED, details: 'Deadline exceeded', metadata: [] }

function soon(act: () => void): () => void {
  const turn = setImmediate(act)
  return () => clearImmediate(turn)
}

const fieldsOf =
  (metadata: Metadata): CallFields =>
  name =>
    String(metadata.get(name)[0] ?? '')

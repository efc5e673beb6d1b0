import { status } from '@grpc/grpc-js'
import type { SessionTag } from '@kvorum/model'
import type { CallKind } from './classify.js'
import type { Target } from './endpoint.js'
import { metadataOf, withSession, type Headers } from './headers.js'
import type { Method } from './method.js'
import type { PendingCall } from './pendingCalls.js'
import { serviceError } from './pipe/pipe.js'
import type { Way } from './pipe/way.js'

/** One call, to be made once, to one server. */
export interface Attempt<Response> {
  readonly endpoint: Target
  /** Null: the call has to go by itself. */
  readonly way: Way | null
  readonly method: Method<never, Response>
  readonly message: Buffer
  readonly headers: Headers
  /** Null: it is no write of a session. */
  readonly session: SessionTag | null
  readonly timeoutMs: number
  readonly kind: CallKind
}

/** Sends it, unless the call was given up before. Rejects with an error as the gRPC library makes them. */
export function send<Response>(attempt: Attempt<Response>, pending: PendingCall): Promise<Response> {
  if (pending.aborted !== null) return Promise.reject(pending.aborted.reason as Error)
  pending.mayHaveEffect = attempt.kind === 'write'
  return new Promise((resolve, reject) => {
    const answered: Answered<Response> = (error, response) => {
      pending.cancel = null
      if (error !== null) reject(error)
      else resolve(response!)
    }
    pending.cancel = inPipe(attempt, answered) ?? alone(attempt, answered)
  })
}

type Answered<Response> = (error: Error | null, response?: Response) => void

/** Null: there is none that takes it. */
function inPipe<Response>(attempt: Attempt<Response>, answered: Answered<Response>): (() => void) | null {
  const { way, method, message, headers } = attempt
  const found = way?.pipeFor(method.path, message, headers) ?? null
  if (found === null) return null
  return found.pipe.call(found.method, attempt, (error, bytes) => {
    if (error !== null) return answered(error)
    let response: Response
    try {
      response = method.decode(bytes!)
    } catch (unreadable) {
      const details = `Response message parsing error: ${(unreadable as Error).message}`
      return answered(serviceError(status.INTERNAL, details))
    }
    answered(null, response)
  })
}

const same = (bytes: Buffer): Buffer => bytes

function alone<Response>(attempt: Attempt<Response>, answered: Answered<Response>): () => void {
  const { endpoint, method, message, headers, session, timeoutMs } = attempt
  const options = { deadline: endpoint.deadlineIn(timeoutMs) }
  const call = endpoint.client.makeUnaryRequest(
    method.path,
    same,
    method.decode,
    message,
    metadataOf(withSession(headers, session)),
    options,
    answered,
  )
  return () => call.cancel()
}

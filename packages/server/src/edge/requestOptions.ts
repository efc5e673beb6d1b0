import type { RequestOptions } from '@kvorum/model'
import type { Call } from '../rpc/handler.js'
import type { ReadOptions } from './bursts/largeReads.js'
import type { Edge } from './edge.js'

/** How a request to the node is made for a call: given up with it, and its time counted as the call's. */
export const requestOptions = (
  { limits }: Pick<Edge, 'limits'>,
  { signal, stages }: Pick<Call, 'signal' | 'stages'>,
): RequestOptions => ({
  signal,
  timeoutMs: limits.requestTimeoutMs,
  ...(stages === undefined ? {} : { stages }),
})

/** The same for a request that may be queued if it is a large read. Later pages of a range must not be: they hold a share already. */
export const queuedOptions = (
  edge: Pick<Edge, 'limits'>,
  call: Pick<Call, 'signal' | 'stages' | 'recipient'>,
): ReadOptions => ({ recipient: call.recipient, ...requestOptions(edge, call) })

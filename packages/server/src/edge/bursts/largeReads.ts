import {
  DEFERRED,
  LIMITS,
  refuse,
  type ClientRequest,
  type ClientResult,
  type KvNode,
  type RequestOptions,
} from '@kvorum/model'
import { nodeThrough } from '../../auth/nodeThrough.js'
import type { Recipient } from '../../rpc/handler.js'
import type { EdgeLimits } from '../edge.js'
import { ByteBudget, type Share } from './byteBudget.js'
import { resultBytes } from './resultBytes.js'
import { SharedReads, type Reader, type ReadRequest } from './sharedReads.js'

export interface ReadOptions extends RequestOptions {
  /** Absent: the read is never queued. */
  readonly recipient?: Recipient | undefined
}

interface Caller {
  readonly recipient: Recipient
  readonly signal: AbortSignal | undefined
}

type Limits = Pick<EdgeLimits, 'pendingRequestsMax' | 'requestTimeoutMs'>

/** Reserved for a deferred read until its size is known. As many fit the budget as the node runs side by side. */
const UNKNOWN_BYTES = LIMITS.responsesBytesMax / LIMITS.largeReadsMax

const notServed = ({ signal }: Caller): ClientResult =>
  refuse(signal?.aborted === true ? 'canceled' : 'tooManyRequests')

/** Whether the node's answer to a deferrable read has to go through `LargeReads.admit`. */
export const isLarge = (result: ClientResult): boolean =>
  result === DEFERRED || resultBytes(result) >= LIMITS.largeReadBytes

/**
 * Large responses are made only as fast as the member can send them. A read's size shows only when it runs, so every read goes to
 * the node first, and small ones never wait here.
 *
 *     node --> large, and the budget has room --------------------------------> response --> sent: room for the next
 *          --> no room, or DEFERRED --> queue --> its turn --> kept or read again --^
 */
export class LargeReads {
  /** The node, with this queue behind all reads that name their recipient. */
  readonly node: KvNode
  readonly #limits: Limits
  readonly #shared: SharedReads
  readonly #shares = new WeakMap<Recipient, Share>()
  readonly #budget = new ByteBudget({
    bytesMax: LIMITS.responsesBytesMax,
    connectionBytesMax: LIMITS.connectionResponsesBytesMax,
    slowMs: LIMITS.slowResponseMs,
  })
  /** Counts reads, not bytes. Slow ones would otherwise pile up in the node as their shares of the budget run out. */
  readonly #reading = new ByteBudget({
    bytesMax: LIMITS.largeReadsMax,
    connectionBytesMax: Infinity,
    slowMs: LIMITS.burstWaitMs,
  })
  #queued = 0

  constructor(node: KvNode, limits: Limits) {
    this.#limits = limits
    const options = { timeoutMs: limits.requestTimeoutMs }
    this.#shared = new SharedReads(request => node.request(request, options), LIMITS.keptResultsBytesMax)
    this.node = {
      ...nodeThrough(node, {
        request: (request, given) => this.#request(node, request, given),
        openWatch: receive => node.openWatch(receive),
      }),
      ask: (request, timeoutMs, asker) => node.ask(request, timeoutMs, asker),
      giveUp: id => node.giveUp(id),
    }
  }

  get queued(): number {
    return this.#queued
  }

  #request(node: KvNode, request: ClientRequest, options?: ReadOptions): Promise<ClientResult> {
    if (request.kind !== 'read' || options?.recipient === undefined) return node.request(request, options)
    const { recipient, signal } = options
    return node
      .request(request, { deferrable: true, ...options })
      .then(first => (isLarge(first) ? this.admit(request, first, { recipient, signal }) : first))
  }

  /** The result to respond with, once there is room for it. `first` is what the node has answered. */
  admit(request: ReadRequest, first: ClientResult, caller: Caller): Promise<ClientResult> {
    const { recipient, signal } = caller
    if (signal?.aborted === true) return Promise.resolve(refuse('canceled'))
    // A range that starts again after a compaction must not wait for its own share.
    this.#shares.get(recipient)?.release()
    const own = first === DEFERRED ? null : first
    const bytes = own === null ? UNKNOWN_BYTES : resultBytes(own)
    const share = own === null ? null : this.#budget.take(recipient.connection, bytes)
    if (share !== null) {
      this.#holdUntilSent(recipient, share)
      return Promise.resolve(first)
    }
    if (this.#queued >= this.#limits.pendingRequestsMax) return Promise.resolve(refuse('tooManyRequests'))
    return this.#inTurn(this.#shared.join(request, own), bytes, caller)
  }

  async #inTurn(reader: Reader, bytes: number, caller: Caller): Promise<ClientResult> {
    this.#queued++
    try {
      const share = await this.#wait(this.#budget, bytes, caller)
      if (share === null) return notServed(caller)
      this.#holdUntilSent(caller.recipient, share)
      const result = await (reader.mustRead() ? this.#readAgain(reader, caller) : reader.result())
      share.resize(resultBytes(result))
      return result
    } finally {
      this.#queued--
      reader.leave()
    }
  }

  async #readAgain(reader: Reader, caller: Caller): Promise<ClientResult> {
    const place =
      this.#reading.take(caller.recipient.connection, 1) ?? (await this.#wait(this.#reading, 1, caller))
    return place === null ? notServed(caller) : reader.result().finally(() => place.release())
  }

  /** Null: the client has gone, or its turn did not come in time. */
  #wait(budget: ByteBudget, bytes: number, { recipient, signal }: Caller): Promise<Share | null> {
    return new Promise(resolve => {
      const end = (granted: Share | null): void => {
        clearTimeout(timer)
        signal?.removeEventListener('abort', giveUp)
        resolve(granted)
      }
      const giveUp = (): void => {
        share.release()
        end(null)
      }
      const share = budget.wait(recipient.connection, bytes, () => end(share))
      const timer = setTimeout(giveUp, LIMITS.burstWaitMs).unref()
      signal?.addEventListener('abort', giveUp)
    })
  }

  #holdUntilSent(recipient: Recipient, share: Share): void {
    this.#shares.set(recipient, share)
    recipient.whenOver(() => share.release())
  }
}

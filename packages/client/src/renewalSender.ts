import { status } from '@grpc/grpc-js'
import { LIMITS } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import { KvorumError } from './error.js'
import { METHODS } from './method.js'
import type { Aside, OpenStream } from './transport.js'

type Open = OpenStream<pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse>

/** Fewer are cheaper in the stream than in a call of their own. */
const BATCH_MIN = 4

/**
 * Sends the renewals of one keep-alive stream. The gRPC library writes one message per round of the event loop, so in a busy program
 * they pile up. They then go to the same server in one call, if it has that call.
 */
export class RenewalSender {
  readonly #stream: Open['stream']
  readonly #answered: (response: pb.LeaseKeepAliveResponse) => void
  /** Null: all go in the stream. */
  #aside: Aside | null
  readonly #waiting: pb.LeaseKeepAliveRequest[] = []
  #isWriting = false
  #isClosed = false

  /** `answered` gets the responses that do not come in the stream. */
  constructor({ stream, aside }: Open, answered: (response: pb.LeaseKeepAliveResponse) => void) {
    this.#stream = stream
    this.#aside = aside
    this.#answered = answered
  }

  send(id: bigint): void {
    if (this.#aside === null) return this.#writeAll([{ ID: id }])
    this.#waiting.push({ ID: id })
    if (!this.#isWriting) this.#sendWaiting()
  }

  close(): void {
    this.#isClosed = true
    this.#waiting.length = 0
  }

  readonly #sendWaiting = (): void => {
    while (this.#aside !== null && this.#waiting.length >= BATCH_MIN)
      this.#sendBatch(this.#aside, this.#waiting.splice(0, LIMITS.renewalsPerCallMax))
    const next = this.#waiting.shift()
    this.#isWriting = next !== undefined
    if (next !== undefined) this.#stream.write(next, this.#sendWaiting)
  }

  #sendBatch(aside: Aside, leases: readonly pb.LeaseKeepAliveRequest[]): void {
    void aside(METHODS.renewMany, { leases }).then(
      response => response.leases.forEach(lease => this.#isClosed || this.#answered(lease)),
      (error: unknown) => {
        if (error instanceof KvorumError && error.grpcStatus === status.UNIMPLEMENTED) this.#aside = null
        this.#writeAll(leases)
      },
    )
  }

  #writeAll(leases: readonly pb.LeaseKeepAliveRequest[]): void {
    if (!this.#isClosed) for (const lease of leases) this.#stream.write(lease)
  }
}

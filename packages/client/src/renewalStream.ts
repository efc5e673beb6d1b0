import type { pb } from '@kvorum/protocol'
import { isServiceError } from './classify.js'
import type { OpenStream } from './transport.js'

type Open = OpenStream<pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse>

/** `sentAt`: when the renewal that it answers was sent; null: it answers none. */
export type Receive = (response: pb.LeaseKeepAliveResponse, sentAt: number | null) => void

/** One keep-alive stream to one server, and the renewals that it has not answered yet. */
export class RenewalStream {
  /** Settles when another stream is needed: this one has ended, has failed, or is too slow. */
  readonly spent: Promise<void>
  readonly #open: Open
  /** When they were sent, oldest first. */
  readonly #unanswered = new Map<bigint, number[]>()
  #giveWay: () => void = () => undefined

  constructor(open: Open, receive: Receive) {
    this.#open = open
    this.spent = new Promise((resolve, reject) => {
      this.#giveWay = resolve
      this.#read(receive).then(resolve, reject)
    })
  }

  /** If the lease's last renewal is still unanswered, the stream is spent. It goes on reading: the server may only be slow. */
  renew(id: bigint, now: number): void {
    const sent = this.#unanswered.get(id) ?? []
    if (sent.length > 0 && this.#open.avoidServer()) this.#giveWay()
    this.#unanswered.set(id, [...sent, now])
    this.#open.stream.write({ ID: id })
  }

  cancel(): void {
    this.#open.stream.cancel()
  }

  async #read(receive: Receive): Promise<void> {
    try {
      for await (const response of this.#open.stream as AsyncIterable<pb.LeaseKeepAliveResponse>)
        receive(response, this.#takeOldest(response.ID))
    } catch (error) {
      throw isServiceError(error) ? this.#open.fail(error) : error
    } finally {
      this.cancel()
    }
  }

  #takeOldest(id: bigint): number | null {
    const sent = this.#unanswered.get(id) ?? []
    if (sent.length <= 1) this.#unanswered.delete(id)
    return sent.shift() ?? null
  }
}

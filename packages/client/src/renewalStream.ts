import type { pb } from '@kvorum/protocol'
import { isServiceError } from './classify.js'
import { STREAM_BYTES_MAX } from './proxies.js'
import { RenewalSender } from './renewalSender.js'
import type { OpenStream } from './transport.js'

type Open = OpenStream<pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse>

/** A renewal takes 16 bytes at most. */
const RENEWALS_MAX = STREAM_BYTES_MAX / 16

/** `sentAt`: when the renewal that it answers was sent; null: it answers none. */
export type Receive = (response: pb.LeaseKeepAliveResponse, sentAt: number | null) => void

/** One keep-alive stream to one server, and the renewals that it has not answered yet. */
export class RenewalStream {
  /** Settles when another stream is needed: this one has ended, has failed, is too slow, or has sent enough. */
  readonly spent: Promise<void>
  readonly #open: Open
  readonly #sender: RenewalSender
  /** When they were sent, oldest first. */
  readonly #unanswered = new Map<bigint, number[]>()
  #renewals = 0
  #giveWay: () => void = () => undefined

  constructor(open: Open, receive: Receive) {
    this.#open = open
    const answered = (response: pb.LeaseKeepAliveResponse): void => {
      receive(response, this.#takeOldest(response.ID))
      if (this.#renewals >= RENEWALS_MAX && this.#unanswered.size === 0) this.cancel()
    }
    this.#sender = new RenewalSender(open, answered)
    this.spent = new Promise((resolve, reject) => {
      this.#giveWay = resolve
      this.#read(answered).then(resolve, reject)
    })
  }

  /** If the lease's last renewal is still unanswered, the stream is spent. It goes on reading: the server may only be slow. */
  renew(id: bigint, now: number): void {
    const sent = this.#unanswered.get(id) ?? []
    if (sent.length > 0 && this.#open.avoidServer()) this.#giveWay()
    this.#unanswered.set(id, [...sent, now])
    this.#sender.send(id)
    if (++this.#renewals === RENEWALS_MAX) this.#giveWay()
  }

  cancel(): void {
    this.#sender.close()
    this.#open.stream.cancel()
  }

  async #read(answered: (response: pb.LeaseKeepAliveResponse) => void): Promise<void> {
    try {
      for await (const response of this.#open.stream as AsyncIterable<pb.LeaseKeepAliveResponse>)
        answered(response)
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

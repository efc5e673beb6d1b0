import { LIMITS } from '@kvorum/model'
import type { Recipient } from '../../rpc/handler.js'
import { ByteBudget } from './byteBudget.js'

/** Of a waiting request, flow control lets this much arrive. */
export const ARRIVING_BYTES = 64 * 1024

const createBudget = (): ByteBudget =>
  new ByteBudget({
    bytesMax: LIMITS.uploadsBytesMax,
    connectionBytesMax: Infinity,
    slowMs: LIMITS.slowUploadMs,
  })

/** Large requests are let in only as fast as the member can carry them out, so that they do not all time out together. */
export class Uploads {
  /** Two lines, so that a request of some kilobytes does not wait behind a thousand of a megabyte. */
  readonly #short = createBudget()
  readonly #long = createBudget()
  readonly #waiting = new Set<Recipient>()
  #arrivedBytes = 0

  get queued(): number {
    return this.#waiting.size
  }

  /**
   * Whether a request of `bytes` may go on now. If not, `decided` runs later, unless the call is over by then. It gets false if the
   * queue is full, or the request has waited too long.
   */
  admits(call: Recipient, bytes: number, decided: (isAdmitted: boolean) => void): boolean {
    const budget = bytes < ARRIVING_BYTES ? this.#short : this.#long
    const share = budget.take(call.connection, bytes)
    if (share === null) this.#wait(budget, call, bytes, decided)
    else call.whenOver(() => share.release())
    return share !== null
  }

  #wait(budget: ByteBudget, call: Recipient, bytes: number, decided: (isAdmitted: boolean) => void): void {
    const arrived = Math.min(bytes, ARRIVING_BYTES)
    this.#waiting.add(call)
    this.#arrivedBytes += arrived
    const leave = (isAdmitted: boolean): boolean => {
      clearTimeout(timer)
      if (this.#waiting.delete(call)) this.#arrivedBytes -= arrived
      if (!isAdmitted) share.release()
      return isAdmitted
    }
    const isFull = this.#arrivedBytes > LIMITS.waitingUploadsBytesMax
    const timer = setTimeout(() => decided(leave(false)), isFull ? 0 : LIMITS.burstWaitMs).unref()
    const share = budget.wait(call.connection, bytes, () => decided(leave(true)))
    call.whenOver(() => leave(false))
  }
}

import { LIMITS } from '@kvorum/model'
import type { Recipient } from '../../rpc/handler.js'
import { ByteBudget } from './byteBudget.js'

/**
 * Large requests are let in only as fast as the member can carry them out, so that they do not all time out together. Flow control
 * keeps all but the first 64 KiB of a waiting one with its client.
 */
export class Uploads {
  readonly #budget = new ByteBudget({
    bytesMax: LIMITS.uploadsBytesMax,
    connectionBytesMax: Infinity,
    slowMs: LIMITS.slowUploadMs,
  })

  /** Whether a request of `bytes` may go on now. If not, `admitted` runs when it may, unless the call is over by then. */
  admits(call: Recipient, bytes: number, admitted: () => void): boolean {
    const taken = this.#budget.take(call.connection, bytes)
    const share = taken ?? this.#budget.wait(call.connection, bytes, admitted)
    call.whenOver(() => share.release())
    return taken !== null
  }
}

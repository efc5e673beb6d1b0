import { Call, type CallOwner } from './call.js'
import type { Field } from './fields.js'
import { CODE } from './frames.js'
import type { Head } from './head.js'
import type { BodyReader, MessageSink } from './messageReader.js'

/**
 * A request that is HTTP and not gRPC. Its sink gets what the client sends as it comes, and `write` sends bytes as they
 * are, once `respond` has said what they are.
 */
export class HttpCall extends Call {
  readonly #owner: CallOwner

  constructor(owner: CallOwner, id: number, head: Head) {
    super(owner, id, head, Infinity, PIECES)
    this.#owner = owner
  }

  /** Names in lower case. May come again after a status below 200. */
  respond(status: string, fields: readonly Field[]): void {
    if (this.over) return
    this.hasHead = true
    this.#owner.sending.heads.http(this.id, status, fields)
    this.#owner.sending.schedule()
  }

  override write(bytes: Uint8Array, taken: (() => void) | null = null): void {
    this.writeParts([bytes], taken)
  }

  override end(): void {
    this.endWith('bare')
  }

  /** There is no status to tell the reason with once the answer has begun. */
  override fail(): void {
    if (this.over) return
    this.gone()
    this.#owner.sending.out.reset(this.id, CODE.internalError)
    this.#owner.sending.schedule()
    this.remoteOver = true
    this.#owner.callEnded(this)
  }
}

const PIECES: BodyReader = {
  held: 0,
  announced: 0,
  push: (bytes: Buffer, start: number, end: number, sink: MessageSink): null => {
    // What it came in is used again.
    if (start < end) sink.received(Buffer.from(bytes.subarray(start, end)))
    return null
  },
}

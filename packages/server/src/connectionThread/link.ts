import { LIMITS } from '@kvorum/model'

/** What one side hears about a connection from the other. */
export interface LineEvents {
  /** Shares its memory with other connections: whoever keeps it for long makes a copy. */
  data(bytes: Buffer): void
  /** The line was full, and is not any more. */
  room(): void
  /** No more data follows. */
  ended(): void
  /** All that was sent before the end has left the process. */
  finished(): void
  closed(): void
}

/** A worker, or its `parentPort`. */
interface Channel {
  postMessage(message: unknown, transfer?: ArrayBuffer[]): void
}

const SIGNAL = { data: 0, taken: 1, end: 2, finish: 3, close: 4 } as const
type Signal = (typeof SIGNAL)[keyof typeof SIGNAL]

const ID_AT = 1
const COUNT_AT = 9
const HEAD_BYTES = 13
const BATCH_BYTES = 64 * 1024

/**
 * One side of what the two threads say to each other. A message between threads costs about as much as a write to a socket, so
 * the signals of all connections are gathered into batches.
 *
 *     batch:  signal (1)   connection (8)   count (4)   so many bytes, if it is data   ...
 */
export class Link<Message> {
  readonly #channel: Channel
  readonly #later: (flush: () => void) => void
  readonly #lines = new Map<number, Line>()
  readonly #batch = Buffer.allocUnsafeSlow(BATCH_BYTES)
  #length = 0
  /** Where the last signal begins, if it is data; else -1. */
  #dataAt = -1
  #scheduled = false

  /** `later` says when a batch leaves that is not full. */
  constructor(channel: Channel, later: (flush: () => void) => void) {
    this.#channel = channel
    this.#later = later
  }

  open(id: number, events: LineEvents): Line {
    const line = new Line(this, id, events)
    this.#lines.set(id, line)
    return line
  }

  forget(id: number): boolean {
    return this.#lines.delete(id)
  }

  /** After all signals so far. */
  post(message: Message): void {
    this.#flush()
    this.#channel.postMessage(message)
  }

  signal(signal: Signal, id: number, count = 0): void {
    if (this.#length + HEAD_BYTES >= BATCH_BYTES) this.#flush()
    const at = this.#length
    this.#batch[at] = signal
    this.#batch.writeDoubleLE(id, at + ID_AT)
    this.#length = this.#batch.writeUInt32LE(count, at + COUNT_AT)
    this.#dataAt = signal === SIGNAL.data ? at : -1
    if (this.#scheduled) return
    this.#scheduled = true
    this.#later(this.#flushScheduled)
  }

  /** Data that follows data of the same connection is joined to it, and so reaches the socket in one write. */
  data(id: number, bytes: Buffer): void {
    const batch = this.#batch
    for (let from = 0; from < bytes.length;) {
      if (this.#dataAt < 0 || batch.readDoubleLE(this.#dataAt + ID_AT) !== id) this.signal(SIGNAL.data, id)
      const copied = bytes.copy(batch, this.#length, from)
      from += copied
      this.#length += copied
      batch.writeUInt32LE(this.#length - this.#dataAt - HEAD_BYTES, this.#dataAt + COUNT_AT)
      if (this.#length === BATCH_BYTES) this.#flush()
    }
  }

  /** A batch of the other side. What it says of a connection that has been closed here is ignored. */
  receive(memory: ArrayBuffer): void {
    const batch = Buffer.from(memory)
    for (let at = 0; at < batch.length;) {
      const signal = batch[at] as Signal
      const line = this.#lines.get(batch.readDoubleLE(at + ID_AT))
      const count = batch.readUInt32LE(at + COUNT_AT)
      at += HEAD_BYTES
      if (signal === SIGNAL.data) {
        line?.events.data(batch.subarray(at, at + count))
        at += count
      } else line?.hear(signal, count)
    }
  }

  readonly #flushScheduled = (): void => {
    this.#scheduled = false
    this.#flush()
  }

  #flush(): void {
    if (this.#length === 0) return
    const memory = this.#batch.buffer.slice(0, this.#length)
    this.#length = 0
    this.#dataAt = -1
    this.#channel.postMessage(memory, [memory])
  }
}

/** One connection on a link. A sender stops while the line is full, so that a slow reader holds up the other end of the socket. */
export class Line {
  readonly events: LineEvents
  readonly #link: Link<never>
  readonly #id: number
  /** Bytes that were sent, and of which the other side has not said that it took them. */
  #underWay = 0
  /** Bytes that were taken here since the other side was last told. */
  #taken = 0

  constructor(link: Link<never>, id: number, events: LineEvents) {
    this.#link = link
    this.#id = id
    this.events = events
  }

  get isFull(): boolean {
    return this.#underWay >= LIMITS.threadWindowBytes
  }

  send(bytes: Buffer): void {
    this.#underWay += bytes.length
    this.#link.data(this.#id, bytes)
  }

  /** So many of the bytes that came are no longer waiting here. */
  took(count: number): void {
    this.#taken += count
    if (this.#taken < LIMITS.threadWindowBytes / 2) return
    this.#link.signal(SIGNAL.taken, this.#id, this.#taken)
    this.#taken = 0
  }

  end(): void {
    this.#link.signal(SIGNAL.end, this.#id)
  }

  finish(): void {
    this.#link.signal(SIGNAL.finish, this.#id)
  }

  close(): void {
    if (this.#link.forget(this.#id)) this.#link.signal(SIGNAL.close, this.#id)
  }

  hear(signal: Exclude<Signal, typeof SIGNAL.data>, count: number): void {
    switch (signal) {
      case SIGNAL.taken:
        return this.#confirm(count)
      case SIGNAL.end:
        return this.events.ended()
      case SIGNAL.finish:
        return this.events.finished()
      case SIGNAL.close:
        this.#link.forget(this.#id)
        return this.events.closed()
    }
  }

  #confirm(count: number): void {
    const wasFull = this.isFull
    this.#underWay -= count
    if (wasFull && !this.isFull) this.events.room()
  }
}

/** For data that has to wait: a few bytes would keep a whole batch, or Node's pool, in memory. */
export const ownCopy = (bytes: Buffer): Buffer => Buffer.from(new Uint8Array(bytes).buffer)

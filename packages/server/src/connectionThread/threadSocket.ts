import { Duplex } from 'node:stream'
import type { ClientSocket } from '@kvorum/grpc'
import { ownCopy, type Line, type Link } from './link.js'
import type { Opened, Order } from './messages.js'

/** Stands on the main thread for a socket of the connection thread. */
export class ThreadSocket extends Duplex implements ClientSocket {
  readonly remoteAddress: string | undefined
  readonly remotePort: number | undefined
  readonly encrypted: boolean
  /** The common name in the client's certificate. */
  readonly certificateName: string | null
  readonly #line: Line
  /** Bytes that came while the reader had no room for them. */
  #unread = 0
  /** Of a write that filled the line. */
  #written: (() => void) | null = null
  #finished: (() => void) | null = null
  #idle: NodeJS.Timeout | undefined

  constructor(link: Link<Order>, opened: Opened) {
    super({ allowHalfOpen: opened.protocol === 'http' })
    this.remoteAddress = opened.remoteAddress
    this.remotePort = opened.remotePort
    this.encrypted = opened.encrypted
    this.certificateName = opened.certificateName
    this.#line = link.open(opened.id, {
      data: bytes => this.#receive(bytes),
      room: () => this.#resumeWriting(),
      ended: () => this.#endSoon(),
      finished: () => this.#finished?.(),
      closed: () => this.destroy(),
    })
    // An error without a listener would end the process.
    this.on('error', () => {})
  }

  /** As a socket's: `timeout` is emitted after so long without data in either direction. 0: never. */
  setTimeout(ms: number, idle?: () => void): this {
    clearTimeout(this.#idle)
    this.#idle = ms === 0 || this.destroyed ? undefined : setTimeout(() => this.emit('timeout'), ms).unref()
    if (idle !== undefined) this.once('timeout', idle)
    return this
  }

  /** As a socket's, for the libraries of HTTP. */
  destroySoon(): void {
    this.end(() => this.destroy())
  }

  #receive(bytes: Buffer): void {
    this.#idle?.refresh()
    this.#unread += bytes.length
    const isReadAtOnce = this.readableFlowing === true && this.readableLength === 0
    if (this.push(isReadAtOnce ? bytes : ownCopy(bytes))) this._read()
  }

  /**
   * A socket reports its end a round of the event loop after its last data. The HTTP server gives up on its requests then, so
   * without that round a client that ends its side after a request would get no answer.
   */
  #endSoon(): void {
    setImmediate(() => setImmediate(() => this.push(null)))
  }

  override _read(): void {
    this.#line.took(this.#unread)
    this.#unread = 0
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.#idle?.refresh()
    this.#line.send(chunk)
    if (this.#line.isFull) this.#written = done
    else done()
  }

  #resumeWriting(): void {
    const written = this.#written
    this.#written = null
    this.#idle?.refresh()
    written?.()
  }

  /** Waits for the real socket: this one is destroyed once it has finished, and would take unsent data with it. */
  override _final(done: () => void): void {
    this.#finished = done
    this.#line.end()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#idle)
    this.#idle = undefined
    this.#line.close()
    // As with a socket, whoever waits for a write is called back.
    this.#resumeWriting()
    done(error)
  }
}

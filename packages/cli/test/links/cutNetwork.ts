import { connect, createServer, type Server, type Socket } from 'node:net'

/** What a member says first on a connection to another: 13 bytes, then its id; see peer/src/preface.ts. */
const SENDER_AT = 13
const PREFACE_BYTES = 30

interface Flow {
  /** Goes on with what waits, where nothing is in the way any more. */
  move(): void
}

/**
 * The network between the members of one cluster, as they see it: each is known to the others by an address of this one,
 * which passes on to where it listens. Between two members each direction can be cut by itself. What is sent meanwhile
 * waits, as it would for TCP's repetitions, the end of a connection too.
 */
export class CutNetwork {
  readonly #servers: Server[] = []
  readonly #sockets = new Set<Socket>()
  readonly #cut = new Set<string>()
  readonly #blocked = new Set<string>()
  readonly #flows = new Set<Flow>()
  readonly #delays = new Map<string, number>()
  /** By member id in decimal digits; asked for when the members run. */
  nameOf: (id: string) => string | undefined = () => undefined

  /** Passes on what comes for `name` at `port` to where it listens. */
  async open(name: string, port: number, listens: number): Promise<void> {
    const server = createServer(socket => this.#accept(socket, name, listens))
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen(port, '127.0.0.1', resolve)
    })
    this.#servers.push(server)
  }

  cut(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`)
  }

  /** Whether this link has held back any data since it was cut. */
  hasBlocked(from: string, to: string): boolean {
    return this.#blocked.has(`${from}>${to}`)
  }

  /** From now on, whatever goes from one to the other takes so many milliseconds at least. */
  slow(from: string, to: string, ms: number): void {
    this.#delays.set(`${from}>${to}`, ms)
  }

  mend(): void {
    this.#cut.clear()
    this.#blocked.clear()
    for (const flow of [...this.#flows]) flow.move()
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await Promise.all(this.#servers.map(server => new Promise(resolve => server.close(resolve))))
  }

  /** Until it has said who it is, nobody can say which link it takes. */
  #accept(near: Socket, to: string, port: number): void {
    this.#keep(near)
    let head = Buffer.alloc(0)
    const read = (chunk: Buffer): void => {
      head = Buffer.concat([head, chunk])
      if (head.length < PREFACE_BYTES) return
      near.off('data', read)
      const id = String(head.readBigUInt64BE(SENDER_AT))
      const from = (): string | undefined => this.nameOf(id)
      const far = connect({ port, host: '127.0.0.1', noDelay: true })
      this.#keep(far)
      this.#join(near, far, () => `${from()}>${to}`, head)
      this.#join(far, near, () => `${to}>${from()}`, Buffer.alloc(0))
    }
    near.on('data', read)
  }

  #keep(socket: Socket): void {
    this.#sockets.add(socket)
    socket.setNoDelay(true)
    socket.on('error', () => socket.destroy())
    socket.once('close', () => this.#sockets.delete(socket))
  }

  #join(source: Socket, target: Socket, link: () => string, first: Buffer): void {
    let waiting: Buffer[] = [first]
    let ended = false
    const flow: Flow = {
      move: () => {
        if (this.#cut.has(link())) {
          if (waiting.some(chunk => chunk.length > 0)) this.#blocked.add(link())
          source.pause()
          return
        }
        for (const chunk of waiting) if (chunk.length > 0) target.write(chunk)
        waiting = []
        source.resume()
        if (!ended) return
        target.destroySoon()
        this.#flows.delete(flow)
      },
    }
    this.#flows.add(flow)
    const arrives = (act: () => void): void => {
      const ms = this.#delays.get(link()) ?? 0
      if (ms === 0) act()
      else setTimeout(act, ms)
    }
    source.on('data', chunk =>
      arrives(() => {
        waiting.push(chunk)
        flow.move()
      }),
    )
    source.once('close', () =>
      arrives(() => {
        ended = true
        flow.move()
      }),
    )
    target.once('close', () => this.#flows.delete(flow))
    flow.move()
  }
}

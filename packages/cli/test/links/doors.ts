import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'

const HOST = '127.0.0.1'

/**
 * Addresses for one client, each in front of a server. Its connections can be broken while those of others go on. `delayMs`: what
 * goes either way takes so long at least.
 */
export class Doors {
  /** Nothing gets through any more, and nobody is told. */
  isSilent = false
  readonly endpoints: string[] = []
  readonly #servers: Server[] = []
  readonly #sockets = new Set<Socket>()

  readonly #delayMs: number

  constructor(delayMs = 0) {
    this.#delayMs = delayMs
  }

  async open(clientUrl: string): Promise<void> {
    const server = createServer(near => {
      const far = connect({ port: Number(new URL(clientUrl).port), host: HOST, noDelay: true })
      this.#join(near, far)
      this.#join(far, near)
    })
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen(0, HOST, resolve)
    })
    this.#servers.push(server)
    this.endpoints.push(`http://${HOST}:${(server.address() as AddressInfo).port}`)
  }

  /** Whatever is under way. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  async close(): Promise<void> {
    this.cut()
    await Promise.all(this.#servers.map(server => new Promise(resolve => server.close(resolve))))
  }

  #join(source: Socket, target: Socket): void {
    this.#sockets.add(source)
    source.setNoDelay(true)
    source.on('error', () => source.destroy())
    source.once('close', () => {
      this.#sockets.delete(source)
      target.destroy()
    })
    source.on('data', chunk => {
      if (this.#delayMs === 0) this.#pass(chunk, target)
      else setTimeout(() => this.#pass(chunk, target), this.#delayMs)
    })
  }

  #pass(chunk: Buffer, target: Socket): void {
    if (!this.isSilent && target.writable) target.write(chunk)
  }
}

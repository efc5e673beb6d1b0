import { createServer, type AddressInfo, type ListenOptions, type Server, type Socket } from 'node:net'
import {
  createSecureContext,
  createServer as createTlsServer,
  type SecureContext,
  type Server as TlsServer,
  type TlsOptions,
  type TLSSocket,
} from 'node:tls'
import { removeStaleSocket } from './socketFile.js'
import type { ListenerTls } from './tls.js'

export interface ListenerOptions {
  /** Null: no TLS. */
  readonly tls: ListenerTls | null
  /** A connection may end its own side and still be answered. */
  readonly allowHalfOpen: boolean
  /** A handshake that takes longer is given up. */
  readonly handshakeMs: number
  /** Handshakes under way; one more, and the oldest gives way: those that are honest are over soon. */
  readonly handshakesMax: number
  readonly keepAliveMs: number
  /** Whether one more connection may be had; the others are closed. */
  readonly admits: (socket: Socket) => boolean
  /** A connection that may be used: with TLS, its handshake is done and its certificate verified. */
  readonly onSocket: (socket: Socket) => void
  /** A handshake that came to nothing: who, and why. */
  readonly onFailure: (remote: string, problem: string) => void
}

/** Connections that may wait to be accepted. The system lowers it to its own limit. Beyond it, a client stalls for seconds. */
const BACKLOG = 65_535

/** Hosts that mean an address of each family, the one that must be there first. */
const BOTH_FAMILIES: Readonly<Record<string, readonly [string, string]>> = {
  localhost: ['127.0.0.1', '::1'],
  '0.0.0.0': ['0.0.0.0', '::'],
}

/**
 * Listens on one address or file, with TLS or without.
 *
 *     system --> admit --> (handshake) --> onSocket
 *
 * The TLS server never listens itself: connections are handed to it, so that those in their handshakes can be
 * counted, and the oldest of them be closed.
 */
export class Listener {
  readonly #options: ListenerOptions
  /** One for each family of the address. */
  readonly #servers: Server[] = []
  readonly #tls: TlsServer | null
  readonly #unfollow: () => void
  /** By both ends' addresses: the order is that of arrival. */
  readonly #handshaking = new Map<string, Socket>()
  readonly #raw = new Set<Socket>()

  constructor(options: ListenerOptions) {
    this.#options = options
    const { tls } = options
    this.#tls = tls === null ? null : this.#secure(tls)
    this.#unfollow =
      tls?.follow(() => {
        if (this.#tls !== null) setContext(this.#tls, tls.options())
      }) ?? (() => {})
  }

  /**
   * Rejects with the system's error where the address cannot be bound. `localhost` and 0.0.0.0 mean both families, as
   * far as the machine has them and the port is free there; one is enough.
   */
  async listen(host: string, port: number): Promise<AddressInfo> {
    const [first, second] = BOTH_FAMILIES[host] ?? [host]
    if (second === undefined) return addressOf(await this.#bind({ host: first, port }))
    try {
      const address = addressOf(await this.#bind({ host: first, port }))
      await this.#bind({ host: second, port: address.port, ipv6Only: true }).catch(() => undefined)
      return address
    } catch (error) {
      if (!isMissing(error)) throw error
      return addressOf(await this.#bind({ host: second, port, ipv6Only: true }))
    }
  }

  /** The file is removed when the listener stops. One that a killed process left is replaced. */
  async listenAt(path: string): Promise<void> {
    try {
      await this.#bind({ path })
    } catch (error) {
      if (!isInUse(error) || !(await removeStaleSocket(path))) throw error
      await this.#bind({ path })
    }
  }

  get address(): AddressInfo {
    return addressOf(this.#servers[0]!)
  }

  /** With that of the other family, where there is one. */
  get addresses(): readonly AddressInfo[] {
    return this.#servers.map(addressOf)
  }

  /** Open connections, in their handshakes or past them. */
  get connections(): number {
    return this.#raw.size
  }

  /** Handshakes under way. */
  get handshakes(): number {
    return this.#handshaking.size
  }

  /** No new connections from now on; those in their handshakes are closed. */
  stop(): void {
    this.#unfollow()
    for (const server of this.#servers) if (server.listening) server.close()
    for (const socket of this.#handshaking.values()) socket.destroy()
  }

  /** Closes every connection that is left. Resolves when the address is free. */
  async close(): Promise<void> {
    this.stop()
    for (const socket of this.#raw) socket.destroy()
    await Promise.all(
      this.#servers.map(server => new Promise<void>(resolve => server.close(() => resolve()))),
    )
  }

  #bind(place: ListenOptions): Promise<Server> {
    const server = createServer({
      // With TLS, only after the handshake: one whose client has left would wait for its timeout.
      allowHalfOpen: this.#options.allowHalfOpen && this.#tls === null,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: this.#options.keepAliveMs,
    })
    server.on('connection', socket => this.#admit(socket))
    return new Promise((resolve, reject) => {
      server.once('error', reject)
      // Otherwise nodes in the workers of node:cluster would share the port, each with its own data.
      server.listen({ backlog: BACKLOG, exclusive: true, ...place }, () => {
        server.off('error', reject)
        // Failing accepts (no file descriptors) must not end the process; clients see a refused connection.
        server.on('error', error => this.#options.onFailure('listener', error.message))
        this.#servers.push(server)
        resolve(server)
      })
    })
  }

  #secure(tls: ListenerTls): TlsServer {
    const { allowHalfOpen, handshakeMs, onSocket, onFailure } = this.#options
    const options = tls.options()
    const server = createTlsServer({ ...options, handshakeTimeout: handshakeMs })
    setContext(server, options)
    server.on('secureConnection', (socket: TLSSocket) => {
      this.#handshaking.delete(endsOf(socket))
      socket.allowHalfOpen = allowHalfOpen
      socket.on('error', () => socket.destroy())
      const refusal = tls.refusal(socket)
      if (refusal === null) return onSocket(socket)
      onFailure(remoteOf(socket), refusal)
      socket.destroy()
    })
    server.on('tlsClientError', (error, socket) => {
      // Set where the certificate was the reason; the error then only says that the socket is gone.
      const verdict: unknown = socket.authorizationError
      const code = typeof verdict === 'string' ? verdict.toLowerCase().replaceAll('_', ' ') : null
      // A closed TLS socket has no address any more, but the one beneath it remembers what `#admit` read.
      const raw = (socket as { _parent?: Socket | null })._parent ?? socket
      onFailure(remoteOf(raw), code === null ? describeAccepted(error) : `certificate rejected: ${code}`)
      socket.destroy()
    })
    return server
  }

  #admit(socket: Socket): void {
    const { admits, onSocket, handshakesMax } = this.#options
    // First of all: an error without a listener would end the process.
    socket.on('error', () => socket.destroy())
    if (!admits(socket)) {
      socket.destroy()
      return
    }
    this.#raw.add(socket)
    socket.once('close', () => this.#raw.delete(socket))
    if (this.#tls === null) {
      onSocket(socket)
      return
    }
    // The ends of a socket that is a file have no addresses, and whoever reaches it is on this machine.
    if (socket.remoteAddress === undefined) {
      this.#tls.emit('connection', socket)
      return
    }
    const ends = endsOf(socket)
    this.#handshaking.set(ends, socket)
    socket.once('close', () => {
      if (this.#handshaking.get(ends) === socket) this.#handshaking.delete(ends)
    })
    if (this.#handshaking.size > handshakesMax) {
      const [oldest] = this.#handshaking.values()
      oldest!.destroy()
    }
    this.#tls.emit('connection', socket)
  }
}

const addressOf = (server: Server): AddressInfo => server.address() as AddressInfo

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code

const isInUse = (error: unknown): boolean => codeOf(error) === 'EADDRINUSE'

/** The machine has no such address, or no such family. */
const isMissing = (error: unknown): boolean => /^(EADDRNOTAVAIL|EAFNOSUPPORT)$/.test(codeOf(error) ?? '')

/**
 * A server of Node.js picks what it gives to its context, and leaves out `allowPartialTrustChain` (in 20, 22 and 24). So
 * the context is made here and takes the place of the server's own.
 */
function setContext(server: TlsServer, options: TlsOptions): void {
  server.setSecureContext(options)
  const inner = server as unknown as { _sharedCreds: SecureContext }
  inner._sharedCreds = createSecureContext({ honorCipherOrder: true, sessionIdContext: 'kvorum', ...options })
}

/** Both ends of a connection: there is no other with the same ones. */
const endsOf = (socket: Socket): string =>
  `${socket.localAddress}|${socket.localPort}|${socket.remoteAddress}|${socket.remotePort}`

export const remoteOf = (socket: Partial<Pick<Socket, 'remoteAddress' | 'remotePort'>>): string =>
  `${socket.remoteAddress ?? 'unknown'}:${socket.remotePort ?? 0}`

/** A member that refuses the certificate of this side hangs up without saying why. */
const describeAccepted = (error: Error): string =>
  codeOf(error) === 'ECONNRESET'
    ? 'the other side hung up during the TLS handshake: it may not accept the certificate of this member, see its log'
    : describe(error)

/** The library's reason without its source lines. */
export function describe(error: Error): string {
  const { reason, code, message } = error as Error & { reason?: string; code?: string }
  if (reason === 'wrong version number')
    return `the other side does not use TLS (${reason}): check for http and https in the URLs`
  return reason ?? (code === undefined ? message : `${message} (${code})`).split('\n', 1)[0]!.slice(0, 200)
}

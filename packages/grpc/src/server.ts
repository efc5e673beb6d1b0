import type { ClientSocket } from './clientSocket.js'
import { Connection, type Service } from './connection.js'
import { CODE } from './frames.js'
import { CONNECTION_LIMITS, type ConnectionLimits } from './limits.js'
import { Pacer, readPaced } from './pacer.js'

export interface ServerOptions {
  readonly limits: Partial<ConnectionLimits>
  /** A client that has been silent for so long is asked whether it is there; 0: never. */
  readonly keepaliveIntervalMs: number
  /** How long it may take to answer. */
  readonly keepaliveTimeoutMs: number
  /** A connection has so long for its first frame. */
  readonly greetingMs: number
  /** Milliseconds, of a clock that only goes forward. */
  readonly clock: () => number
  /** While true, what the clients send waits. For short times only: the event loop does not rest meanwhile. */
  readonly isHeld: () => boolean
}

const DEFAULTS: ServerOptions = {
  limits: {},
  keepaliveIntervalMs: 2 * 60 * 60 * 1000,
  keepaliveTimeoutMs: 20_000,
  greetingMs: 10_000,
  clock: () => performance.now(),
  isHeld: () => false,
}

/** How exact deadlines and the like are. */
const ROUND_MS = 100

/** gRPC over sockets that somebody else accepted. */
export class GrpcServer {
  readonly #service: Service
  readonly #options: ServerOptions
  readonly #limits: ConnectionLimits
  readonly #connections = new Set<Connection>()
  readonly #pacer: Pacer
  #rounds: NodeJS.Timeout | null = null
  #graceEnd: NodeJS.Timeout | undefined
  #draining = false

  constructor(service: Service, options: Partial<ServerOptions> = {}) {
    this.#service = service
    this.#options = { ...DEFAULTS, ...options }
    this.#limits = { ...CONNECTION_LIMITS, ...options.limits }
    this.#pacer = new Pacer(this.#options.clock, this.#options.isHeld)
  }

  accept(socket: ClientSocket): void {
    // Nobody would tell of its end.
    if (socket.destroyed) return
    const connection = new Connection(socket, this.#service, this.#limits, this.#options.clock)
    readPaced(socket, this.#pacer, chunk => connection.receive(chunk))
    this.#connections.add(connection)
    socket.once('close', () => {
      this.#connections.delete(connection)
      if (this.#connections.size === 0) this.#stopRounds()
    })
    this.#rounds ??= setInterval(() => this.#round(), ROUND_MS)
    if (this.#draining) connection.drain()
  }

  /** Tells all clients to go elsewhere, lets their calls finish for `graceMs`, and then ends what is left. */
  drain(graceMs: number): void {
    this.#draining = true
    for (const connection of this.#connections) connection.drain()
    this.#graceEnd ??= setTimeout(() => this.close(), graceMs).unref()
  }

  close(): void {
    clearTimeout(this.#graceEnd)
    this.#draining = true
    for (const connection of this.#connections) connection.close()
  }

  #stopRounds(): void {
    if (this.#rounds !== null) clearInterval(this.#rounds)
    this.#rounds = null
  }

  #round(): void {
    const now = this.#options.clock()
    const { keepaliveIntervalMs, keepaliveTimeoutMs, greetingMs } = this.#options
    for (const connection of this.#connections) {
      connection.expire(now)
      const silentMs = now - connection.heardAt
      if (!connection.hasGreeted && now - connection.openedAt > greetingMs)
        connection.close(CODE.protocolError, 'the client did not finish the HTTP/2 handshake in time')
      else if (connection.askedAt > 0 && now - connection.askedAt > keepaliveTimeoutMs)
        connection.socket.destroy()
      else if (connection.askedAt === 0 && keepaliveIntervalMs > 0 && silentMs > keepaliveIntervalMs)
        connection.ping(now)
    }
  }
}

import { KvorumError } from '@kvorum/client'
import type { Connection, ConnectOptions } from '../connection.js'
import type { Io } from '../io.js'
import { isTemporary } from './failures.js'

export interface Pair<Each = Connection> {
  readonly source: Each
  readonly destination: Each
}

/** A read over a range visits all its keys, including deleted ones, even if it returns one page. */
const SCAN_MS = 600_000

/** The same connection, for reads that may take much longer than --command-timeout. */
export const forScans = (connection: Connection): Connection => ({
  ...connection,
  call: (name, request) => connection.call(name, request, SCAN_MS),
})

/** Connects to one of the two clusters. Errors of its calls say which cluster failed. */
export class Side {
  readonly #io: Io
  readonly #name: keyof Pair
  readonly #options: ConnectOptions
  #turn = 0

  constructor(io: Io, name: keyof Pair, options: ConnectOptions) {
    this.#io = io
    this.#name = name
    this.#options = options
  }

  /** Each call goes to any member that is up. */
  async withAny<Value>(use: (connection: Connection) => Promise<Value>): Promise<Value> {
    return closing(await this.#connect(this.#options), use)
  }

  /**
   * All calls go to one member, a different one each time. So writes arrive in order, and what a member answers from its
   * own state, such as the list of leases, is no older than its previous answer.
   */
  async withOne<Value>(use: (connection: Connection) => Promise<Value>): Promise<Value> {
    return closing(await this.#connectNext(), use)
  }

  async #connectNext(): Promise<Connection> {
    const { endpoints } = this.#options
    for (let tried = 1; ; tried++) {
      try {
        const next = endpoints[this.#turn++ % endpoints.length]!
        return await this.#connect({ ...this.#options, endpoints: [next], attemptTimeoutMs: SCAN_MS })
      } catch (error) {
        if (tried >= endpoints.length || !isTemporary(error)) throw error
      }
    }
  }

  async #connect(options: ConnectOptions): Promise<Connection> {
    const fail = (error: unknown): never => {
      if (!(error instanceof KvorumError)) throw error
      // Every attempt first finds out what the previous one wrote, so an unknown outcome is just a reason to retry.
      const retryable = error.retryable || error.indeterminate
      throw new KvorumError(error.code, `${this.#name}: ${error.message}`, { retryable, cause: error })
    }
    const connection = await this.#io.connect(options).catch(fail)
    return {
      ...connection,
      call: (name, request, timeoutMs) => connection.call(name, request, timeoutMs).catch(fail),
    }
  }
}

async function closing<Value>(
  connection: Connection,
  use: (connection: Connection) => Promise<Value>,
): Promise<Value> {
  try {
    return await use(connection)
  } finally {
    await connection.close()
  }
}

export const withPair = <Value>(sides: Pair<Side>, use: (pair: Pair) => Promise<Value>): Promise<Value> =>
  sides.source.withOne(source => sides.destination.withOne(destination => use({ source, destination })))

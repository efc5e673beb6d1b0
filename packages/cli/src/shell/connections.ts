import type { Connection, ConnectOptions } from '../connection.js'
import type { Io } from '../io.js'

const OPEN_MAX = 16

/** Connections that outlive the command that opened them, so that the next one is answered at once. */
export class Connections {
  readonly #connect: Io['connect']
  readonly #open = new Map<string, Promise<Connection>>()
  readonly #openMax: number

  /** One more than `openMax` closes all others, including those in use. */
  constructor(connect: Io['connect'], openMax = OPEN_MAX) {
    this.#openMax = openMax
    this.#connect = connect
  }

  async connect(options: ConnectOptions): Promise<Connection> {
    const name = JSON.stringify(options)
    const known = this.#open.get(name)
    if (known !== undefined) return lent(await known)
    if (this.#open.size >= this.#openMax) await this.close()
    const connecting = this.#connect(options)
    this.#open.set(name, connecting)
    try {
      return lent(await connecting)
    } catch (error) {
      if (this.#open.get(name) === connecting) this.#open.delete(name)
      throw error
    }
  }

  /** Whatever is under way on them fails. */
  async close(): Promise<void> {
    const open = [...this.#open.values()]
    this.#open.clear()
    await Promise.allSettled(open.map(async connecting => (await connecting).close()))
  }
}

const lent = (connection: Connection): Connection => ({ ...connection, close: async () => undefined })

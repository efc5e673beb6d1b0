import { EventEmitter } from 'node:events'
import { KvorumError, sleep, type Entry, type Keyspace } from 'kvorum'

export interface LiveConfigOptions<Config> {
  /** The key that holds the configuration, as JSON. */
  readonly key: string
  /**
   * Validates the parsed JSON and returns the configuration, or throws. A schema library's `schema.parse` works well.
   */
  readonly parse: (stored: unknown) => Config
  /**
   * Used until the cluster responds, and whenever the key does not exist. Without a fallback, `open` reads the key
   * first.
   */
  readonly fallback?: Config
}

export interface LiveConfigEvents<Config> {
  change: [now: Config, before: Config | undefined]
  /**
   * The latest value is invalid or missing, or the cluster is unreachable. The last valid configuration stays in
   * effect.
   */
  problem: [error: unknown]
}

const AGAIN_MS = 1_000
const CHECK_MS = 10_000

const isClosed = (error: unknown): boolean => error instanceof KvorumError && error.code === 'ERR_KV_CLOSED'

/**
 * Configuration that reloads automatically. Read `config.current` wherever you need it, and listen for `change` to
 * react to updates. If a new value is invalid or the cluster is unreachable, the last valid configuration stays in
 * effect.
 */
export class LiveConfig<Config> extends EventEmitter<LiveConfigEvents<Config>> {
  readonly #db: Keyspace
  readonly #options: LiveConfigOptions<Config>
  readonly #closing = new AbortController()
  #current: { readonly config: Config } | null
  #revision = 0
  #ended: Promise<unknown> = Promise.resolve()

  private constructor(db: Keyspace, options: LiveConfigOptions<Config>) {
    super()
    this.#db = db
    this.#options = options
    this.#current = options.fallback === undefined ? null : { config: options.fallback }
  }

  /** Without a fallback, rejects if the key is missing, its value is invalid, or the cluster is unreachable. */
  static async open<Config>(db: Keyspace, options: LiveConfigOptions<Config>): Promise<LiveConfig<Config>> {
    const live = new LiveConfig(db, options)
    if (live.#current === null) {
      const entry = await db.get(options.key)
      if (entry === null) throw new Error(`there is no configuration at ${options.key}`)
      live.#current = { config: options.parse(entry.json()) }
      live.#revision = entry.modRevision
    }
    // Following also ends when the client is closed, and the checks end with it.
    const following = live.#follow().finally(() => live.#closing.abort())
    live.#ended = Promise.all([following, live.#check()])
    return live
  }

  /** The current configuration. It is replaced as a whole, so read it once when you need several related settings. */
  get current(): Config {
    return this.#current!.config
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#ended
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #follow(): Promise<void> {
    const { signal } = this.#closing
    while (!signal.aborted) {
      try {
        for await (const [entry] of this.#db.view({ key: this.#options.key }, { signal })) this.#take(entry)
        return
      } catch (error) {
        if (signal.aborted || isClosed(error)) return
        this.emit('problem', error)
        await sleep(this.#db.clock, AGAIN_MS, signal).catch(() => undefined)
      }
    }
  }

  /** A running view reconnects silently for as long as it takes, so only a read shows that the cluster is unreachable. */
  async #check(): Promise<void> {
    const { signal } = this.#closing
    for (;;) {
      try {
        await sleep(this.#db.clock, CHECK_MS, signal)
        await this.#db.get(this.#options.key, { signal })
      } catch (error) {
        if (signal.aborted || isClosed(error)) return
        this.emit('problem', error)
      }
    }
  }

  /** `entry` is undefined if the key was deleted or never existed. */
  #take(entry: Entry | undefined): void {
    const { parse, fallback } = this.#options
    if (entry === undefined) {
      if (this.#revision === 0) return
      this.#revision = 0
      if (fallback === undefined) this.emit('problem', new Error(`${this.#options.key} was deleted`))
      else this.#change(fallback)
      return
    }
    if (entry.modRevision === this.#revision) return
    this.#revision = entry.modRevision
    let config: Config
    try {
      config = parse(entry.json())
    } catch (error) {
      this.emit('problem', error)
      return
    }
    this.#change(config)
  }

  #change(config: Config): void {
    const before = this.#current?.config
    this.#current = { config }
    this.emit('change', config, before)
  }
}

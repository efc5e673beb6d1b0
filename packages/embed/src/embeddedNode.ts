import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { isIPv6 } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { KvorumClient, KvorumError, type AuthOptions, type Logger } from '@kvorum/client'
import { unknownOption } from '@kvorum/model'
import {
  createClusterNode,
  startServer,
  type RunningServer,
  type Logger as ServerLogger,
  type ServerConfig,
  SILENT,
} from '@kvorum/server'
import { checkFlags, configOf, type Flags } from './flags.js'
import { MemoryNetwork } from './memoryNetwork.js'

export interface NodeOptions {
  /**
   * The data directory; same as the `data-dir` flag. If neither is set and there is no `config-file`, the node uses a
   * temporary directory that is deleted when it is closed.
   */
  readonly dataDir?: string
  /**
   * Any flags of `kvorum server`. The node opens no ports unless a flag such as `listen-client-urls` is set, here or in
   * the `config-file`.
   */
  readonly flags?: Flags
  /** Compatible with pino. Default: nothing is logged. */
  readonly logger?: Logger
  /** The user that `db` signs in as, once authentication is enabled. */
  readonly auth?: AuthOptions
}

const READY_LOOK_MS = 10
const READY_ELECTIONS_MAX = 10

/** A server that runs in this process. If it fails, the process keeps running; see `closed`. */
export class EmbeddedNode {
  /** A client that calls this node directly, without a network connection. */
  readonly db: KvorumClient
  /**
   * Resolves when the node has been closed. Rejects with ERR_KV_NODE_FAILED if the node stops because of a fatal error,
   * or if closing it fails. Its data stays on disk, unless the directory is temporary. By then the node has shut down, so
   * another can use the directory.
   */
  readonly closed: Promise<void>
  readonly #config: ServerConfig
  readonly #logger: ServerLogger
  readonly #network: MemoryNetwork
  readonly #temporary: string | null
  #server: Promise<RunningServer> | null = null
  #running: RunningServer | null = null
  #ending: Promise<void> | null = null
  #failure: KvorumError | null = null
  #stoppingToStartAgain = false
  #tellClosed!: () => void
  #tellFailed!: (error: Error) => void

  /** @internal */
  constructor(
    config: ServerConfig,
    { logger, auth }: Pick<NodeOptions, 'logger' | 'auth'>,
    network: MemoryNetwork,
    temporary: string | null,
  ) {
    this.#config = config
    this.#logger = logger === undefined ? SILENT : serverLogger(logger)
    this.#network = network
    this.#temporary = temporary
    this.db = new KvorumClient(
      { endpoints: 'this-process', ...(auth === undefined ? {} : { auth }) },
      new Map([['this process', () => this.#running?.calls ?? null]]),
    )
    this.closed = new Promise((closed, failed) => {
      this.#tellClosed = closed
      this.#tellFailed = failed
    })
    // A program that ignores `closed` learns of the failure from its calls.
    this.closed.catch(() => undefined)
  }

  /** The addresses (host:port) on which the node accepts clients. Empty unless `listen-client-urls` is set. */
  get addresses(): readonly string[] {
    // The ports for HTTP alone and for metrics come after these.
    const { length } = this.#config.listenClient.filter(({ kind }) => kind !== 'file')
    return (this.#running?.addresses ?? [])
      .slice(0, length)
      .map(({ address, port }) => (isIPv6(address) ? `[${address}]:${port}` : `${address}:${port}`))
  }

  /** @internal Rejects if it cannot start. */
  async start(): Promise<this> {
    try {
      await this.#run()
      return this
    } catch (error) {
      await this.close()
      throw error
    }
  }

  /** @internal Also resolves if it stops, or is still not ready after several elections. Its calls then say what is wrong. */
  async untilReady(): Promise<void> {
    const looks = (READY_ELECTIONS_MAX * this.#config.electionTimeoutMs) / READY_LOOK_MS
    for (let look = 0; look < looks && this.#running?.node.status().ready === false; look++)
      await sleep(READY_LOOK_MS)
  }

  async #run(): Promise<void> {
    this.#server = startServer(this.#config, {
      createNode: setup =>
        createClusterNode({
          ...setup,
          ...(this.#config.listenPeer.length > 0
            ? {}
            : { transport: async (events, peers) => this.#network.attach(setup.self, events, peers) }),
        }),
      logger: this.#logger,
      fatal: reason => this.#fail(reason),
      again: reason => this.#startAgain(reason),
    })
    this.#running = await this.#server
  }

  /**
   * Closes `db`, which rejects its pending calls, then shuts the server down and deletes the data directory if it is
   * temporary.
   */
  close(): Promise<void> {
    return (this.#ending ??= this.#close())
  }

  async #close(): Promise<void> {
    try {
      await this.#cleanUp()
    } catch (error) {
      this.#failure ??= new KvorumError(
        'ERR_KV_NODE_FAILED',
        `the node did not shut down cleanly: ${String(error)}`,
      )
      throw error
    } finally {
      if (this.#failure === null) this.#tellClosed()
      else this.#tellFailed(this.#failure)
    }
  }

  async #cleanUp(): Promise<void> {
    try {
      await this.#shutDown()
    } finally {
      if (this.#temporary !== null) await rm(this.#temporary, { recursive: true, force: true })
    }
  }

  async #shutDown(): Promise<void> {
    try {
      await this.db.close()
    } finally {
      await this.#stop()
    }
  }

  async #stop(): Promise<void> {
    const server = await this.#server?.catch(() => null)
    this.#running = null
    await server?.stop()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #fail(reason: string): void {
    this.#logger.fatal({ reason }, 'this node is stopping after a fatal error')
    this.#failure ??= new KvorumError('ERR_KV_NODE_FAILED', reason)
    this.db.closeBecause(this.#failure)
    void this.close().catch(() => undefined)
  }

  /** For a fault that a restart repairs. Calls wait for it. */
  #startAgain(reason: string): void {
    if (this.#ending !== null || this.#stoppingToStartAgain) return
    this.#logger.error({ reason }, 'this node is restarting')
    this.#stoppingToStartAgain = true
    void this.#stop()
      .finally(() => (this.#stoppingToStartAgain = false))
      .then(() => (this.#ending === null ? this.#run() : undefined))
      .catch((error: unknown) => this.#fail(String(error)))
  }
}

/**
 * A node logs in callbacks, where an exception would end the process.
 * @internal
 */
export function checkLogger(logger: Logger | undefined): void {
  if (logger === undefined || typeof logger?.info === 'function') return
  throw new KvorumError(
    'ERR_KV_INVALID_ARGUMENT',
    'logger must have the methods debug, info, warn and error, as console does',
  )
}

/** Loggers of programs may know no line that is worse than an error. */
const serverLogger = (logger: Logger): ServerLogger => ({
  debug: (facts, text) => logger.debug(facts, text),
  info: (facts, text) => logger.info(facts, text),
  warn: (facts, text) => logger.warn(facts, text),
  error: (facts, text) => logger.error(facts, text),
  fatal: (facts, text) => logger.error(facts, text),
})

/**
 * With a misspelt directory option, the data would go to a temporary directory and be deleted.
 * @internal
 */
export function checkNames<Options extends object>(
  owner: string,
  given: Options,
  names: readonly (keyof Options & string)[],
): void {
  const problem = unknownOption(owner, given, names)
  if (problem !== null) throw new KvorumError('ERR_KV_INVALID_ARGUMENT', problem)
}

/**
 * Starts a node in this process. Like `kvorum server`, it forms a single-member cluster by default. Rejects with
 * ERR_KV_INVALID_ARGUMENT if the options or flags are invalid.
 */
export async function startNode(options: NodeOptions = {}): Promise<EmbeddedNode> {
  checkNames('startNode', options, ['dataDir', 'flags', 'logger', 'auth'])
  const { flags = {}, logger, dataDir } = options
  checkLogger(logger)
  checkFlags(flags)
  const config = configOf({ ...flags, ...(dataDir === undefined ? {} : { 'data-dir': dataDir }) })
  const isTold = dataDir !== undefined || 'data-dir' in flags || 'config-file' in flags
  if (isTold) return new EmbeddedNode(config, options, new MemoryNetwork(), null).start()
  const temporary = temporaryFolder()
  const ofItsOwn = { ...config, dataDir: join(temporary, 'data') }
  try {
    return await new EmbeddedNode(ofItsOwn, options, new MemoryNetwork(), temporary).start()
  } catch (error) {
    await rm(temporary, { recursive: true, force: true })
    throw error
  }
}

/** @internal */
export const temporaryFolder = (): string => mkdtempSync(join(tmpdir(), 'kvorum-'))

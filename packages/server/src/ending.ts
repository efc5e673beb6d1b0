import type { ProcessLogger } from './logging.js'
import type { RunningServer } from './server.js'

/** Exit status of a server that could not start, could not go on, or was not given the time to stop in order. */
export const FAILED = 1

/** Longest a stopping process waits for its node before it goes all the same. */
const STOP_MS = 30_000
/** A disk that has not answered for so long may never do so. A busy machine can take over a second. */
const DISK_STUCK_MS = 10_000
/** The same, after a second signal or a stop that has taken too long. */
const DISK_STUCK_AT_ONCE_MS = 1_000

/** A closed terminal (SIGHUP) is no reason to leave without a word. */
const SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const

/**
 * How the process of a server ends:
 *
 *     signal during the start     at once; whatever was begun is found and finished, or undone, by the next start
 *     first signal                in good order, for 30 seconds at most
 *     second signal, or later     at once: what was acknowledged is on disk
 *     fatal                       at once, with the reason
 *     damage that a start mends   it does not: the server stops in good order, and another start follows
 */
export class Ending {
  readonly #logger: ProcessLogger
  #server: RunningServer | null = null
  #stopping = false
  /** What follows the start that is under way. */
  #next: (() => Promise<void>) | null = null

  /** Listens for signals from now on. */
  constructor(logger: ProcessLogger) {
    this.#logger = logger
    for (const signal of SIGNALS) process.on(signal, this.#onSignal)
  }

  /** The start is over. */
  serves(server: RunningServer): void {
    this.#server = server
    const start = this.#next
    this.#next = null
    if (start !== null) this.#follow(server, start)
  }

  /** The server cannot go on as it is, and one that is made anew can: it follows in this process. */
  startAgain(reason: string, start: () => Promise<void>): void {
    if (this.#stopping || this.#next !== null) return
    this.#logger.error({ reason }, 'this server is restarting')
    if (this.#server === null) this.#next = start
    else this.#follow(this.#server, start)
  }

  #follow(server: RunningServer, start: () => Promise<void>): void {
    this.#server = null
    const late = setTimeout(() => this.fatal('stopping took too long'), STOP_MS)
    void server.stop().then(() => {
      clearTimeout(late)
      return start()
    })
  }

  /** Logs why, and ends the process: what is durable is on disk, and nothing else may be trusted. */
  readonly fatal = (reason: string): void => {
    this.#logger.fatal({ reason }, 'this server is stopping after a fatal error')
    this.exit(FAILED)
  }

  /**
   * Never returns. An exit waits for the disk work that is under way, so a process whose disk hangs is killed; and as
   * nobody listens to signals any more, another one ends it whatever it waits for.
   */
  exit(status: number, diskStuckMs = DISK_STUCK_MS): void {
    const waitedMs = Math.round(this.#server?.diskWaitMs() ?? 0)
    const isStuck = waitedMs > diskStuckMs
    if (isStuck)
      this.#logger.error({ waitedMs }, 'the disk is not responding, so this process is killing itself')
    this.#logger.flush()
    for (const signal of SIGNALS) process.off(signal, this.#onSignal)
    if (isStuck) process.kill(process.pid, 'SIGKILL')
    process.exit(status)
  }

  readonly #onSignal = (signal: NodeJS.Signals): void => {
    const server = this.#server
    if (server === null) {
      this.#logger.info({ signal }, 'stopped during the start')
      this.exit(0)
    } else if (this.#stopping) {
      this.#logger.warn({ signal, waitedFor: server.waitsFor() }, 'stopping at once')
      this.exit(FAILED, DISK_STUCK_AT_ONCE_MS)
    } else {
      this.#stopping = true
      this.#logger.info({ signal }, 'stopping')
      this.#stop(server)
    }
  }

  #stop(server: RunningServer): void {
    const late = setTimeout(() => {
      this.#logger.error({ afterMs: STOP_MS, waitedFor: server.waitsFor() }, 'stopping took too long')
      this.exit(FAILED, DISK_STUCK_AT_ONCE_MS)
    }, STOP_MS)
    void server.stop().then(() => {
      clearTimeout(late)
      this.#logger.info({}, 'stopped')
      this.exit(0)
    })
  }
}

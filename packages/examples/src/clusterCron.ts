import { Cron } from 'croner'
import { KvorumError, op, type Keyspace, type Leadership } from 'kvorum'
import { Writer } from './writer.js'

/** One scheduled run of the job. */
export interface Due {
  readonly time: Date
  /** Aborted when another process may have taken over, or when the cron is closed. The job should stop then. */
  readonly signal: AbortSignal
  /** A fenced keyspace: writes succeed only while this process is the leader. */
  readonly db: Keyspace
}

export interface ClusterCronOptions {
  /** Identifies the job. Must be the same in all processes. */
  readonly name: string
  /** A crontab pattern, such as `0 3 * * *`. If it has six fields, the first is seconds. */
  readonly pattern: string
  /** The time zone of the pattern, such as `Europe/Berlin`. Default: UTC. */
  readonly timezone?: string
  /** Seconds until another process takes over if the leader crashes or loses its connection. Default: 10. */
  readonly ttl?: number
  readonly run: (due: Due) => Promise<void>
  /** Called when the job throws or a call to the cluster fails. A job that throws is not retried until its next run. */
  readonly failed: (error: unknown) => void
  /** Returns the current wall-clock time. For tests. */
  readonly date?: () => Date
}

/** The longest wait before checking the time again, since the clock can be changed and the machine can be suspended. */
const LOOK_MS = 30_000
const AGAIN_MS = 1_000

/**
 * A cron job that runs in only one of the processes that start it: `await using cron = new ClusterCron(db, options)`.
 *
 * The processes elect a leader, which runs the job and records each completed run in the store. If the leader dies
 * during a run, or is replaced before it can record it, its successor repeats that run. If runs were missed because no
 * process was up, only the most recent one is made up.
 */
export class ClusterCron {
  readonly #db: Keyspace
  readonly #options: ClusterCronOptions
  readonly #cron: Cron
  readonly #doneKey: string
  readonly #closing = new AbortController()
  readonly #ended: Promise<void>
  /** The last run that this process has completed. An outage may have kept it from being recorded. */
  #completed: Date | null = null

  /** Throws if the pattern or time zone is invalid, or if the job would never run. */
  constructor(db: Keyspace, options: ClusterCronOptions) {
    this.#db = db
    this.#options = options
    this.#cron = new Cron(options.pattern, { timezone: options.timezone ?? 'UTC' })
    this.#next(this.#now())
    this.#doneKey = `cron/${options.name}/done`
    this.#ended = this.#live()
  }

  /** Stops scheduling runs. If the job is running, aborts its signal and waits for it to finish. */
  async close(): Promise<void> {
    this.#closing.abort()
    await this.#ended
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #live(): Promise<void> {
    const closing = this.#closing.signal
    while (!closing.aborted) {
      try {
        await this.#lead()
      } catch (error) {
        if (closing.aborted || isClosed(error)) return
        this.#options.failed(error)
        await this.#pause(AGAIN_MS, closing)
      }
    }
  }

  /** Waits to be elected, then runs the job on schedule until leadership is lost or the cron is closed. */
  async #lead(): Promise<void> {
    const { name, ttl = 10 } = this.#options
    const closing = this.#closing.signal
    const leadership = await this.#db.campaign(`cron/${name}/leader`, '', { ttl, signal: closing })
    try {
      const signal = AbortSignal.any([leadership.signal, closing])
      let last = await this.#lastDone(leadership)
      while (!signal.aborted) {
        const time = this.#next(last)
        await this.#until(time, signal)
        if (signal.aborted) return
        await this.#run({ time, signal, db: this.#db.fenced(leadership) })
        if (signal.aborted) return
        this.#completed = time
        await this.#writeDown(leadership, time)
        last = time
      }
    } finally {
      await leadership.release().catch(() => undefined)
    }
  }

  async #run(due: Due): Promise<void> {
    try {
      await this.#options.run(due)
    } catch (error) {
      if (!due.signal.aborted) this.#options.failed(error)
    }
  }

  /** Returns the time of the last completed run. If there is none, the schedule starts now. */
  async #lastDone(leadership: Leadership): Promise<Date> {
    const done = await this.#db.get(this.#doneKey)
    const recorded = done === null ? null : new Date(done.text())
    if (recorded !== null && recorded >= (this.#completed ?? recorded)) return recorded
    const last = this.#completed ?? this.#now()
    await this.#writeDown(leadership, last)
    return last
  }

  async #writeDown(leadership: Leadership, time: Date): Promise<void> {
    const success = [op.put(this.#doneKey, time.toISOString())]
    await new Writer(this.#db.fenced(leadership)).commit(this.#doneKey, { success })
  }

  /** Returns the next scheduled time after `last`, or the most recent one if several have been missed. */
  #next(last: Date): Date {
    const [passed] = this.#cron.previousRuns(1, this.#now())
    if (passed !== undefined && passed > last) return passed
    const next = this.#cron.nextRun(last)
    if (next === null)
      throw new RangeError(`${this.#options.pattern} has no scheduled run after ${last.toISOString()}`)
    return next
  }

  async #until(time: Date, signal: AbortSignal): Promise<void> {
    for (;;) {
      const left = time.getTime() - this.#now().getTime()
      if (left <= 0 || signal.aborted) return
      await this.#pause(Math.min(left, LOOK_MS), signal)
    }
  }

  /** Resolves after `ms`, or as soon as the signal is aborted. */
  #pause(ms: number, signal: AbortSignal): Promise<void> {
    return new Promise(resolve => {
      const end = (): void => {
        cancel()
        signal.removeEventListener('abort', end)
        resolve()
      }
      const cancel = this.#db.clock.timer(ms, end)
      signal.addEventListener('abort', end)
      if (signal.aborted) end()
    })
  }

  #now(): Date {
    return this.#options.date?.() ?? new Date()
  }
}

const isClosed = (error: unknown): boolean => error instanceof KvorumError && error.code === 'ERR_KV_CLOSED'

import type { pb } from '@kvorum/protocol'
import { backoffMs } from './backoff.js'
import { sleep } from './clock.js'
import { KvorumError } from './error.js'
import { METHODS } from './method.js'
import { RenewalStream } from './renewalStream.js'
import type { Transport } from './transport.js'

/** A lease to be renewed. Times are milliseconds of the client's clock. */
export interface Renewal {
  readonly id: bigint
  readonly ttlMs: number
  /** When the request was sent that was last answered: from then on the server counts at least the ttl. */
  readonly heardAt: number
  readonly lost: (error: KvorumError) => void
  /** Called if the client is closed while it is still renewing the lease. */
  readonly closed: () => void
}

interface Entry {
  readonly renewal: Renewal
  heardAt: number
  /** When to ask next. */
  askAt: number
  cancelTimer: () => void
}

/**
 * Renews leases over one stream, each after a third of its time to live. When the stream
 * breaks or leaves a renewal unanswered until the next is due, another is opened and everything is asked again.
 * A lease that was not confirmed for its whole time, counted from when the confirmed request was sent, is lost: the
 * server may have let it go.
 */
export class Renewer {
  readonly #transport: Transport
  readonly #entries = new Map<bigint, Entry>()
  #stream: RenewalStream | null = null
  /** The one before it, whose responses may still come. */
  #earlier: RenewalStream | null = null
  #running: Promise<void> | null = null
  #stopped = false
  /** Why the last attempt failed, if another one will hardly do better, as with a password that has changed. */
  #refusal: KvorumError | null = null

  constructor(transport: Transport) {
    this.#transport = transport
  }

  get size(): number {
    return this.#entries.size
  }

  /** Tells the holder of this lease, if there is one here. */
  ended(id: bigint): void {
    const entry = this.#entries.get(id)
    if (entry !== undefined) this.#lose(entry, `lease ${id} has expired or was revoked`)
  }

  add(renewal: Renewal): void {
    const { heardAt, ttlMs } = renewal
    const entry: Entry = {
      renewal,
      heardAt,
      askAt: heardAt + ttlMs / 3,
      cancelTimer: () => undefined,
    }
    this.#entries.set(renewal.id, entry)
    this.#schedule(entry)
    this.#running ??= this.#run()
  }

  /** Leaves a later lease with the same id alone. */
  remove(renewal: Renewal): void {
    const entry = this.#entries.get(renewal.id)
    if (entry?.renewal !== renewal) return
    entry.cancelTimer()
    this.#entries.delete(renewal.id)
    if (this.#entries.size === 0) this.#cancelStreams()
  }

  async close(): Promise<void> {
    this.#stopped = true
    for (const { renewal } of this.#entries.values()) {
      this.remove(renewal)
      renewal.closed()
    }
    this.#cancelStreams()
    await this.#running
  }

  #cancelStreams(): void {
    this.#stream?.cancel()
    this.#earlier?.cancel()
  }

  #schedule(entry: Entry): void {
    entry.cancelTimer()
    const { clock } = this.#transport.settings
    const expiresAt = entry.heardAt + entry.renewal.ttlMs
    const at = Math.min(entry.askAt, expiresAt)
    entry.cancelTimer = clock.timer(Math.max(at - clock.now(), 0), () => this.#due(entry))
  }

  #due(entry: Entry): void {
    const now = this.#transport.settings.clock.now()
    if (now >= entry.heardAt + entry.renewal.ttlMs) {
      const seconds = entry.renewal.ttlMs / 1_000
      const text = `lease ${entry.renewal.id} could not be renewed for ${seconds} s and may have expired`
      this.#lose(entry, text, this.#refusal)
      return
    }
    if (now >= entry.askAt) this.#ask(entry, now)
    this.#schedule(entry)
  }

  #ask(entry: Entry, now: number): void {
    entry.askAt = now + entry.renewal.ttlMs / 3
    // The next stream asks for every lease as soon as it is there.
    this.#stream?.renew(entry.renewal.id, now)
  }

  #lose(entry: Entry, text: string, cause: KvorumError | null = null): void {
    this.remove(entry.renewal)
    const message = cause === null ? text : `${text}: ${cause.message}`
    entry.renewal.lost(new KvorumError('ERR_KV_LEASE_LOST', message, { cause: cause ?? undefined }))
  }

  async #run(): Promise<void> {
    const { settings, closing } = this.#transport
    let failures = 0
    while (!this.#stopped && !closing.aborted && this.#entries.size > 0) {
      try {
        await this.#connection(() => (failures = 0))
      } catch (error) {
        this.#refusal = error instanceof KvorumError && !error.retryable ? error : null
        if (this.#entries.size > 0) settings.logger.warn({ error }, 'keep-alive lost its server')
      }
      if (this.#stopped || closing.aborted || this.#entries.size === 0) break
      const pause = backoffMs(settings.retry, ++failures, settings.clock.random())
      await sleep(settings.clock, pause, closing).catch(() => undefined)
    }
    this.#running = null
  }

  async #connection(heard: () => void): Promise<void> {
    const open = await this.#transport.stream(METHODS.leaseKeepAlive)
    // The last lease may have been removed while there was no stream to cancel.
    if (this.#entries.size === 0) return open.stream.cancel()
    const stream = new RenewalStream(open, (response, sentAt) => {
      heard()
      this.#refusal = null
      this.#receive(response, sentAt)
    })
    this.#stream = stream
    try {
      this.#askAll()
      await stream.spent
    } finally {
      this.#stream = null
      this.#earlier?.cancel()
      this.#earlier = stream
    }
  }

  #askAll(): void {
    const now = this.#transport.settings.clock.now()
    for (const entry of this.#entries.values()) {
      this.#ask(entry, now)
      this.#schedule(entry)
    }
  }

  #receive(response: pb.LeaseKeepAliveResponse, sentAt: number | null): void {
    const entry = this.#entries.get(response.ID)
    if (entry === undefined) return
    if (response.TTL <= 0) return this.ended(response.ID)
    entry.heardAt = Math.max(entry.heardAt, sentAt ?? -Infinity)
    this.#schedule(entry)
  }
}

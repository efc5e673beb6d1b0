import { isLendable, sessionId } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import type { Channel } from '../channel.js'
import { TIMER_MAX_MS, type Clock } from '../clock.js'
import { invalid, KvorumError } from '../error.js'
import { follow, unfollow, type Follower } from '../linkedSignal.js'
import { METHODS } from '../method.js'
import type { CallOptions } from '../options.js'
import { SessionLease } from './sessionLease.js'
import { WriteSession } from './writeSession.js'

/** After a client has gone without a word, servers keep its answers for so long. Seconds. */
const TTL = 60

/** A session whose writes are slow in all shards but one is exchanged after so long, and then after twice as long each time... */
const BETTER_AFTER_MS = 5_000
/** ...up to this: shards may be split at any time. */
const BETTER_AFTER_MAX_MS = 60_000

/** A write that can do without a session waits no longer for one to be opened. */
const PATIENCE_MS = 1_000

/** After servers have refused a session, or kept the client waiting, writes do without one for so long, and then for twice as long... */
const REFUSED_MS = 1_000
/** ...up to this. */
const REFUSED_MAX_MS = 60_000

/** An etcd has no sessions, but kvorum may take its place: the client asks again after so long. */
const UNSUPPORTED_MS = 60_000

export interface Place {
  readonly session: WriteSession
  readonly sequence: number
}

/** `always`: a write without a session fails; `whenOffered`: it is a plain one. */
export type Insistence = 'always' | 'whenOffered'

/** The sessions of one client: one, and more where more writes are under way than one can have. */
export class WriteSessions {
  readonly #channel: Channel
  readonly #insistence: Insistence
  #sessions: readonly WriteSession[] = []
  /** Of all sessions that there may still be. */
  readonly #leases = new Map<bigint, SessionLease>()
  #opening: Promise<void> | null = null
  /** Writes are plain until then. */
  #plainUntil = -Infinity
  #refusedMs = REFUSED_MS
  #slow: readonly WriteSession[] = []
  #slowUntil = Infinity
  #betterAfterMs = BETTER_AFTER_MS

  constructor(channel: Channel, insistence: Insistence) {
    this.#channel = channel
    this.#insistence = insistence
  }

  /** Whether it is the lease of a session, which no program has asked for. */
  hasLease(id: bigint): boolean {
    return this.#leases.has(id)
  }

  /**
   * The place of another write; null: it is a plain one, or it was aborted. A promise only if there is no place at once.
   * Rejects if the write must have a session and gets none in time.
   */
  begin(now: number, deadline: number, { signal }: CallOptions): Place | null | Promise<Place | null> {
    this.#replaceSlow()
    if (now < this.#plainUntil || signal?.aborted === true) return null
    return (now < deadline ? this.#freePlace(now) : null) ?? this.#waitForPlace(deadline, signal)
  }

  #freePlace(now: number): Place | null {
    for (const session of this.#sessions)
      if (session.hasRoom(now)) return { session, sequence: session.begin() }
    return null
  }

  async #waitForPlace(deadline: number, signal: AbortSignal | undefined): Promise<Place | null> {
    const { clock } = this.#channel.settings
    const isRequired = this.#insistence === 'always'
    // The plain write needs time as well, and tells best what is wrong.
    const until = isRequired ? deadline : (clock.now() + deadline) / 2
    while (clock.now() >= this.#plainUntil && clock.now() < until && signal?.aborted !== true) {
      const place = this.#freePlace(clock.now())
      if (place !== null) return place
      this.#opening ??= this.#open().finally(() => (this.#opening = null))
      // For each opening anew: in a large burst, earlier writes take all places of the first sessions.
      const patience = Math.min(until - clock.now(), isRequired ? Infinity : PATIENCE_MS)
      const isLate = await isLateFor(this.#opening, clock, patience, signal)
      // Those who come next need not wait in vain as well.
      if (isLate && patience === PATIENCE_MS) this.#doWithout()
    }
    const needsSession = isRequired && clock.now() >= this.#plainUntil
    if (needsSession && signal?.aborted !== true) throw noSessionInTime()
    return null
  }

  #replaceSlow(): void {
    if (this.#slow.length === 0 || this.#channel.settings.clock.now() < this.#slowUntil) return
    this.#sessions = this.#sessions.filter(session => !this.#slow.includes(session))
    this.#slow = []
  }

  async #open(): Promise<void> {
    try {
      const session = await this.#opened()
      if (session === null) return this.#doWithout()
      this.#sessions = [...this.#sessions.filter(({ lease }) => !lease.isOver), session]
      this.#plainUntil = -Infinity
      this.#refusedMs = REFUSED_MS
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error
      if (error.code === 'ERR_KV_UNIMPLEMENTED')
        this.#plainUntil = this.#channel.settings.clock.now() + UNSUPPORTED_MS
      else if (this.#insistence === 'always') throw notSent(error)
      else this.#doWithout()
    }
  }

  /** However many writes have waited, it is one refusal. */
  #doWithout(): void {
    const now = this.#channel.settings.clock.now()
    if (this.#insistence === 'always' || now < this.#plainUntil) return
    this.#plainUntil = now + this.#refusedMs
    this.#refusedMs = Math.min(2 * this.#refusedMs, REFUSED_MAX_MS)
  }

  /** Null: plain writes cost less, and will do. */
  async #opened(): Promise<WriteSession | null> {
    const askedAt = this.#channel.settings.clock.now()
    const { header, session, lease, ttl, slow } = await this.#asked()
    if (ttl <= 0) throw invalid(`the server opened a session that lasts ${ttl} s`)
    for (const [id, { isOver }] of this.#leases) if (isOver) this.#leases.delete(id)
    const under = new SessionLease(this.#channel, lease, ttl, askedAt)
    this.#leases.set(lease, under)
    if (slow && this.#insistence === 'whenOffered') return null
    const opened = new WriteSession(session, under, header, this.#channel.settings.clock.random())
    if (!isLendable(sessionId(session))) this.#isSlow(opened)
    return opened
  }

  /** Another session does no harm where the answer got lost, so it is asked for like a read. */
  async #asked(): Promise<pb.OpenSessionResponse> {
    try {
      return await this.#channel.unary(METHODS.sessionOpen, { ttl: TTL }, 'read')
    } catch (error) {
      const isOlder = error instanceof KvorumError && error.code === 'ERR_KV_LEASE_NOT_FOUND'
      if (!isOlder || this.#insistence === 'whenOffered') throw error
    }
    // A server of an older release grants no lease by itself, and its sessions are slow.
    const { ID: lease, TTL: ttl } = await this.#channel.unary(METHODS.leaseGrant, { TTL }, 'read')
    const { header, session } = await this.#channel.unary(METHODS.sessionOpen, { lease }, 'read')
    return { header, session, lease, ttl, slow: true }
  }

  #isSlow(session: WriteSession): void {
    if (this.#slow.length === 0) {
      this.#slowUntil = this.#channel.settings.clock.now() + this.#betterAfterMs
      this.#betterAfterMs = Math.min(2 * this.#betterAfterMs, BETTER_AFTER_MAX_MS)
    }
    this.#slow = [...this.#slow, session]
  }
}

/** Resolves with false if the opening ends in time, or the signal is aborted. The opening is for all who wait, and goes on. */
function isLateFor(
  opening: Promise<void>,
  clock: Clock,
  ms: number,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const end = (isLate: boolean): void => {
      stopTimer()
      if (signal) unfollow(signal, follower)
      resolve(isLate)
    }
    const follower: Follower = { abort: () => end(false) }
    const stopTimer = clock.timer(Math.min(ms, TIMER_MAX_MS), () => end(true))
    if (signal) follow(signal, follower)
    void opening.catch(reject).then(() => end(false))
  })
}

const noSessionInTime = (): KvorumError =>
  new KvorumError('ERR_KV_DEADLINE_EXCEEDED', 'no session for the write: the call timed out', {
    retryable: true,
  })

/** What failed was to open a session: the write itself has not been sent. */
const notSent = (error: KvorumError): KvorumError =>
  new KvorumError(error.code, `no session for the write: ${error.message}`, {
    grpcStatus: error.grpcStatus,
    retryable: error.retryable || error.indeterminate,
    cause: error,
  })

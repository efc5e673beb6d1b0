export interface BudgetBounds {
  readonly bytesMax: number
  readonly connectionBytesMax: number
  /** After this long a share counts only against its own connection, so that slow clients cannot block the others. */
  readonly slowMs: number
}

/** One message's part of a budget. */
export interface Share {
  /** The real size is known now. The time until it counts as slow starts again. */
  resize(bytes: number): void
  /** Gives the bytes back, or stops waiting for them. May be called more than once. */
  release(): void
}

/** What one connection holds and waits for. */
interface Account {
  bytes: number
  readonly waiting: Set<Claim>
}

interface Claim {
  readonly account: Account
  readonly granted: () => void
  state: 'waiting' | 'held' | 'released'
  bytes: number
  /** Of the whole budget. */
  counted: number
  timer: NodeJS.Timeout | undefined
}

/** A huge message takes no more of the budget than this, so that others can pass it. */
const SHARE_MAX = 1 / 4
/** Granted in one round of the event loop. What follows a grant is work in proportion to its size. */
const ROUND_SHARE_MAX = 1 / 4

/** Limits the bytes of large messages in progress. The connections that wait take turns. */
export class ByteBudget {
  readonly #bounds: BudgetBounds
  readonly #accounts = new WeakMap<object, Account>()
  /** Those that wait and are within their own limit, in the order of their turns. */
  readonly #line = new Set<Account>()
  #bytes = 0
  #isPlanned = false

  constructor(bounds: BudgetBounds) {
    this.#bounds = bounds
  }

  /** Null: it would have to wait. */
  take(connection: object, bytes: number): Share | null {
    const claim = this.#claim(connection, bytes, () => undefined)
    if (this.#line.size > 0 || !this.#hasRoom() || !this.#isWithinLimit(claim.account)) return null
    this.#hold(claim)
    return this.#shareOf(claim)
  }

  /** `granted` runs in a later round of the event loop, unless the share is released first. */
  wait(connection: object, bytes: number, granted: () => void): Share {
    const claim = this.#claim(connection, bytes, granted)
    claim.account.waiting.add(claim)
    this.#update(claim.account)
    return this.#shareOf(claim)
  }

  #claim(connection: object, bytes: number, granted: () => void): Claim {
    const account = this.#accounts.get(connection) ?? { bytes: 0, waiting: new Set() }
    this.#accounts.set(connection, account)
    return { account, granted, state: 'waiting', bytes, counted: 0, timer: undefined }
  }

  #shareOf(claim: Claim): Share {
    return {
      resize: bytes => {
        if (claim.state !== 'held') return
        this.#release(claim)
        claim.bytes = bytes
        this.#hold(claim)
      },
      release: () => this.#release(claim),
    }
  }

  #hold(claim: Claim): void {
    claim.state = 'held'
    claim.account.waiting.delete(claim)
    claim.account.bytes += claim.bytes
    claim.timer = setTimeout(() => this.#count(claim, 0), this.#bounds.slowMs).unref()
    this.#count(claim, Math.min(claim.bytes, Math.ceil(this.#bounds.bytesMax * SHARE_MAX)))
  }

  #release(claim: Claim): void {
    if (claim.state === 'held') claim.account.bytes -= claim.bytes
    claim.state = 'released'
    claim.account.waiting.delete(claim)
    clearTimeout(claim.timer)
    this.#count(claim, 0)
  }

  #count(claim: Claim, bytes: number): void {
    this.#bytes += bytes - claim.counted
    claim.counted = bytes
    this.#update(claim.account)
  }

  #update(account: Account): void {
    if (account.waiting.size > 0 && this.#isWithinLimit(account)) this.#line.add(account)
    else this.#line.delete(account)
    if (this.#isPlanned || this.#line.size === 0 || !this.#hasRoom()) return
    this.#isPlanned = true
    setImmediate(() => this.#grant())
  }

  #grant(): void {
    this.#isPlanned = false
    let left = this.#bounds.bytesMax * ROUND_SHARE_MAX
    // An account that waits for more goes to the end of the line, where this loop meets it again.
    for (const account of this.#line) {
      if (left <= 0 || !this.#hasRoom()) return
      const [claim] = account.waiting
      this.#line.delete(account)
      this.#hold(claim!)
      left -= claim!.bytes
      claim!.granted()
    }
  }

  #hasRoom(): boolean {
    return this.#bytes < this.#bounds.bytesMax
  }

  #isWithinLimit({ bytes }: Account): boolean {
    return bytes < this.#bounds.connectionBytesMax
  }
}

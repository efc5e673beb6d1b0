import { KvorumError, sleep, type Instance, type Keyspace } from 'kvorum'

export interface ServiceBalancerOptions {
  /** The service name that the servers registered with: `db.register(service, { address })`. */
  readonly service: string
  /** How long a server that has failed is tried only as a last resort, in milliseconds. Default: 5000. */
  readonly avoidMs?: number
  /** Maximum number of servers to try per call. Default: 3. */
  readonly attemptsMax?: number
  /**
   * Called when reading the server list fails. An outage that begins later is not reported: the client reconnects by
   * itself. In both cases the last known servers stay in use.
   */
  readonly problem?: (error: unknown) => void
}

const AGAIN_MS = 1_000

/**
 * Balances calls round-robin across the servers of a service, keeping up as they register and leave:
 *
 *     await using billing = await ServiceBalancer.open(db, { service: 'billing' })
 *     const answer = await billing.call(({ address }) => fetch(`http://${address}/invoices`))
 */
export class ServiceBalancer {
  readonly #db: Keyspace
  readonly #options: ServiceBalancerOptions
  readonly #closing = new AbortController()
  #instances: readonly Instance[] = []
  /** Maps the address of a failed server to the time until which it is avoided. */
  readonly #avoided = new Map<string, number>()
  #turn = 0
  #ended: Promise<void> = Promise.resolve()

  private constructor(db: Keyspace, options: ServiceBalancerOptions) {
    this.#db = db
    this.#options = options
  }

  /**
   * Resolves once the server list has been loaded, even if it is empty. Waits while the cluster is unreachable, and
   * rejects if waiting cannot help, such as when the user may not read the list.
   */
  static async open(db: Keyspace, options: ServiceBalancerOptions): Promise<ServiceBalancer> {
    const balancer = new ServiceBalancer(db, options)
    await new Promise<void>((known, refused) => {
      balancer.#ended = balancer.#follow(known, refused)
    })
    return balancer
  }

  get instances(): readonly Instance[] {
    return this.#instances
  }

  /**
   * Calls `ask` with one server after another until it resolves, and rejects with an AggregateError if all attempts
   * fail. Any rejection counts as a server failure and causes a retry, so `ask` should reject only when retrying is
   * safe, such as when it could not connect.
   */
  async call<Answer>(ask: (instance: Instance) => Promise<Answer>): Promise<Answer> {
    const { service, attemptsMax = 3, avoidMs = 5_000 } = this.#options
    const failures: unknown[] = []
    for (const instance of this.#inTurn().slice(0, attemptsMax)) {
      try {
        const answer = await ask(instance)
        this.#avoided.delete(instance.address)
        return answer
      } catch (error) {
        failures.push(error)
        this.#avoided.set(instance.address, this.#db.clock.now() + avoidMs)
      }
    }
    const reason = failures.length === 0 ? 'has no servers' : `failed on ${failures.length} servers`
    throw new AggregateError(failures, `the service ${service} ${reason}`)
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#ended
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Returns the servers in round-robin order, followed by those of weight 0 and those that failed recently. */
  #inTurn(): Instance[] {
    const now = this.#db.clock.now()
    const turn = this.#turn++
    const rankOf = ({ address, weight }: Instance): number =>
      (this.#avoided.get(address) ?? 0) > now ? 2 : weight === 0 ? 1 : 0
    return [0, 1, 2].flatMap(rank => {
      const equals = this.#instances.filter(each => rankOf(each) === rank)
      const first = turn % Math.max(1, equals.length)
      return [...equals.slice(first), ...equals.slice(0, first)]
    })
  }

  async #follow(known: () => void, refused: (error: unknown) => void): Promise<void> {
    const { signal } = this.#closing
    let isOpen = false
    while (!signal.aborted) {
      try {
        for await (const instances of this.#db.instances(this.#options.service, { signal })) {
          this.#know(instances)
          isOpen = true
          known()
        }
        return known()
      } catch (error) {
        if (signal.aborted || (error instanceof KvorumError && error.code === 'ERR_KV_CLOSED')) return known()
        if (!isOpen && !(error instanceof KvorumError && error.retryable)) return refused(error)
        this.#options.problem?.(error)
        await sleep(this.#db.clock, AGAIN_MS, signal).catch(() => undefined)
      }
    }
  }

  #know(instances: readonly Instance[]): void {
    this.#instances = instances
    const addresses = new Set(instances.map(({ address }) => address))
    for (const address of this.#avoided.keys()) if (!addresses.has(address)) this.#avoided.delete(address)
  }
}

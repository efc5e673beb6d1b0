import type { Endpoints } from '../endpoints.js'
import { invalid } from '../error.js'
import { METHODS } from '../method.js'
import { positive, shown } from '../numbers.js'
import { checkNames } from '../optionNames.js'
import type { Settings } from '../options.js'
import type { Ask } from './ask.js'
import { listedIn } from './listed.js'
import { lookUp, type Found, type ResolveSrv } from './srv.js'

/** How to find servers that are not in `endpoints`. */
export interface DiscoveryOptions {
  /** A domain whose SRV records list the members: `_etcd-client-ssl._tcp`, or `_etcd-client._tcp` without TLS. */
  readonly srv?: string
  /** Use only the records with this suffix after `etcd-client-ssl` or `etcd-client`. */
  readonly srvName?: string
  /**
   * Use the advertised client URLs from the cluster's member list as soon as one of them is reachable, and keep up with
   * membership changes.
   */
  readonly members?: boolean
  /**
   * How often to refresh the server list, in milliseconds. Refreshes run in the background and are triggered by calls.
   * With `members`, they also run while the client has a watch or renews a lease. An idle client makes none. Default: 30000.
   */
  readonly refreshMs?: number
  /** A custom SRV resolver. Default: `resolveSrv` from `node:dns`. */
  readonly resolveSrv?: ResolveSrv
}

const REFRESH_MS = 30_000

/** Who can reach nobody asks again with every attempt, but not more often. */
const AGAIN_MS = 1_000

/** Keeps the servers of a client those that there are. Only calls and open streams make it do something: a client at rest asks nobody. */
export class Discovery {
  readonly #options: DiscoveryOptions
  readonly #given: readonly Found[]
  readonly #isSecure: boolean
  readonly #settings: Settings
  /** The SRV records last named servers with TLS. */
  #hasFoundSecure = false
  #resolvedAt = -Infinity
  #resolving: Promise<string | null> | null = null
  #followedAt = -Infinity
  #isFollowing = false

  /** `given`: by `endpoints`. */
  constructor(options: DiscoveryOptions, given: readonly Found[], isSecure: boolean, settings: Settings) {
    this.#options = options
    this.#given = given
    this.#isSecure = isSecure
    this.#settings = settings
  }

  /** With every call that has somebody to go to; asks in the background where it is time to. */
  keep(endpoints: Endpoints, ask: Ask): void {
    const { members = false, refreshMs = REFRESH_MS } = this.#options
    const due = this.#settings.clock.now() - refreshMs
    if (members) {
      if (this.#followedAt <= due && !this.#isFollowing) void this.#follow(endpoints, ask)
    } else if (this.#resolvedAt <= due) void this.#resolve(endpoints, false)
  }

  /**
   * Follows the members until the returned function is called. A stream can outlast all members that the client knows,
   * and then nobody is left to ask. DNS can still be asked then.
   */
  keepFollowing(endpoints: Endpoints, ask: Ask): () => void {
    const { members = false, refreshMs = REFRESH_MS } = this.#options
    let cancel = (): void => undefined
    const wait = (): void => {
      cancel = this.#settings.clock.timer(refreshMs, () => {
        this.keep(endpoints, ask)
        wait()
      })
    }
    if (members) wait()
    return () => cancel()
  }

  /** For who can reach nobody: adds those from whom the first servers were known. Why not, or null. */
  async restart(endpoints: Endpoints, timeoutMs: number): Promise<string | null> {
    const isLately = this.#settings.clock.now() - this.#resolvedAt < AGAIN_MS
    if (isLately && this.#resolving === null) return null
    this.#followedAt = -Infinity
    let cancel = (): void => undefined
    const late = new Promise<string>(resolve => {
      const text = `DNS has not answered within ${Math.round(timeoutMs)} ms`
      cancel = this.#settings.clock.timer(timeoutMs, () => resolve(text))
    })
    return Promise.race([this.#resolve(endpoints, true), late]).finally(cancel)
  }

  #resolve(endpoints: Endpoints, isMore: boolean): Promise<string | null> {
    this.#resolvedAt = this.#settings.clock.now()
    return (this.#resolving ??= this.#found()
      .then(found => {
        endpoints.use([...this.#given, ...found], isMore)
        return null
      })
      .catch((error: Error) => {
        this.#settings.logger.warn({ error }, 'the servers could not be looked up')
        return error.message
      })
      .finally(() => (this.#resolving = null)))
  }

  async #found(): Promise<readonly Found[]> {
    const { srv, srvName, resolveSrv } = this.#options
    if (srv === undefined) return []
    const found = await lookUp(srv, srvName, this.#isSecure, resolveSrv)
    if (found.length === 0) throw new Error(`${srv} has no SRV records for etcd clients`)
    this.#hasFoundSecure = found.some(({ endpoint }) => endpoint.startsWith('https:'))
    return found
  }

  async #follow(endpoints: Endpoints, ask: Ask): Promise<void> {
    this.#isFollowing = true
    this.#followedAt = this.#settings.clock.now()
    try {
      const { members } = await ask(await endpoints.acquire(), METHODS.memberList, { linearizable: true })
      const isKnown = (address: string): boolean => endpoints.all.some(target => target.address === address)
      await endpoints.useReachable(listedIn(members, this.#isSecure || this.#hasFoundSecure, isKnown))
    } catch (error) {
      this.#settings.logger.warn({ error }, 'the member list could not be refreshed')
    } finally {
      this.#isFollowing = false
    }
  }
}

/** A label of a host name, or several. */
const DOMAIN = /^[\w-]+(?:\.[\w-]+)*\.?$/

export function checkDiscovery(given: DiscoveryOptions): void {
  checkNames('discovery', given)
  const { srv, srvName, members, refreshMs, resolveSrv } = given
  for (const [name, text] of Object.entries({ srv, srvName }))
    if (text !== undefined && !(typeof text === 'string' && DOMAIN.test(text)))
      throw invalid(`discovery.${name} must be a DNS name, such as example.com`)
  if (srvName !== undefined && srv === undefined) throw invalid('discovery.srvName needs discovery.srv')
  if (members !== undefined && typeof members !== 'boolean')
    throw invalid(`discovery.members must be true or false, not ${shown(members)}`)
  if (refreshMs !== undefined) positive('discovery.refreshMs', refreshMs)
  if (resolveSrv !== undefined && typeof resolveSrv !== 'function')
    throw invalid(`discovery.resolveSrv must be a function, not ${shown(resolveSrv)}`)
  if (srv === undefined && members !== true) throw invalid('discovery must have srv or members, or both')
}

import { createHmac, randomBytes } from 'node:crypto'
import { LIMITS, ok, type Result } from '@kvorum/model'
import type { Edge } from '../../edge/edge.js'
import { runUnary } from '../../edge/unary.js'
import type { CallMeta } from '../../rpc/handler.js'
import { REGISTRY, type AnyUnary } from '../../rpc/registry.js'

/** A name and a password, as HTTP has them. */
export interface Basic {
  readonly name: string
  readonly password: string
}

/** Null: the request has none. */
export function basicOf(authorization: string | undefined): Basic | null {
  const [, sent] = /^basic +([A-Za-z0-9+/=]+) *$/i.exec(authorization ?? '') ?? []
  if (sent === undefined) return null
  const both = Buffer.from(sent, 'base64').toString('utf8')
  const colon = both.indexOf(':')
  return colon < 0 ? null : { name: both.slice(0, colon), password: both.slice(colon + 1) }
}

const AUTHENTICATE = REGISTRY.find(rpc => rpc.name === 'etcdserverpb.Auth/Authenticate') as AnyUnary

interface Login {
  readonly passwordHash: string
  readonly token: Promise<Result<string>>
  /** Of the users and roles when it began. */
  readonly fence: number | undefined
}

/**
 * Tokens for those who send their password with every request, so that they log in only once. Passwords themselves are not kept.
 *
 * Only the last login of a name from an address is remembered, right or wrong. If the right one stayed, guesses could be tried
 * against it without waiting. If a wrong one went, a client with an outdated password would lock out others at its address.
 */
export class Logins {
  readonly #edge: Edge
  readonly #secret = randomBytes(32)
  /** By hash of name and address; the one that was used last is at the end. */
  readonly #logins = new Map<string, Login>()

  constructor(edge: Edge) {
    this.#edge = edge
  }

  async tokenOf(basic: Basic, meta: CallMeta): Promise<Result<string>> {
    const id = this.#hashOf(basic.name, meta.host)
    const passwordHash = this.#hashOf(basic.name, basic.password)
    const last = this.#logins.get(id)
    const login =
      last?.passwordHash === passwordHash
        ? last
        : { passwordHash, fence: this.#fence, token: this.#signIn(basic, meta) }
    this.#logins.delete(id)
    this.#logins.set(id, login)
    for (const oldest of this.#logins.keys()) {
      if (this.#logins.size <= LIMITS.connectionsMax) break
      this.#logins.delete(oldest)
    }
    const result = await login.token
    if (result.ok) return result
    const isWrong = result.error.code === 'authFailed'
    if (isWrong && (login !== last || (await this.#isCurrent(login)))) return result
    if (this.#logins.get(id) === login) this.#logins.delete(id)
    return isWrong ? this.tokenOf(basic, meta) : result
  }

  get #fence(): number | undefined {
    return this.#edge.node.auth()?.fence
  }

  /** Anybody can cause this request, so it counts as one in progress. If there is no room, an ordinary login decides. */
  async #isCurrent({ fence }: Login): Promise<boolean> {
    const { auth, node, state, limits } = this.#edge
    if (state.pending >= limits.pendingRequestsMax) return false
    state.pending++
    const fresh = await auth.refresh(node).finally(() => state.pending--)
    return fresh.ok && fence === this.#fence
  }

  /** The token was refused: the next request gets another one. */
  async forget(basic: Basic, { host, token }: CallMeta): Promise<void> {
    const id = this.#hashOf(basic.name, host)
    const known = this.#logins.get(id)
    const result = await known?.token
    if (result?.ok === true && result.value === token && this.#logins.get(id) === known)
      this.#logins.delete(id)
  }

  /** Not given up with the request that began it: others may wait for the same. */
  #signIn(basic: Basic, meta: CallMeta): Promise<Result<string>> {
    const call = { meta: { ...meta, token: '' }, signal: new AbortController().signal }
    return runUnary(this.#edge, AUTHENTICATE, call, {
      decode: () => ok(AUTHENTICATE.request.decode(AUTHENTICATE.request.encode(basic))),
      encode: response => (response as { readonly token: string }).token,
    })
  }

  #hashOf(...texts: readonly string[]): string {
    return createHmac('sha256', this.#secret).update(JSON.stringify(texts)).digest('base64')
  }
}

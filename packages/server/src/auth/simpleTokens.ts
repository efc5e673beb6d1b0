import { createHash, randomInt } from 'node:crypto'
import { decodeReply, LIMITS, ok, refuse, TRUSTED } from '@kvorum/model'
import type { AuthState, AuthUser, ClientRequest, KvNode, Result } from '@kvorum/model'
import { encodeMetaCommand, type AuthCommand } from '@kvorum/placement'
import type { Tokens } from './tokens.js'

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz'
const LETTER_COUNT = 16
const FORM = /^([A-Za-z]{16})\.(\d{1,16})$/

const SHARED_MS = 60_000

/** A token that later logins of its user may get too. */
interface Shared {
  readonly token: string
  readonly hash: string
  readonly credentialRevision: number
}

const hashOf = (letters: string): string => createHash('sha256').update(letters).digest('hex')

const metaRequest = (command: AuthCommand): ClientRequest => ({
  kind: 'meta',
  command: encodeMetaCommand({ kind: 'auth', command }),
  authority: TRUSTED,
})

/**
 * etcd's tokens: letters and the number of the log entry that issued them. The letters go only to clients that
 * log in; the log and every member hold their hash. A token that is in use is extended from time to time, through the log.
 *
 * Once the cluster has `LIMITS.authTokensUnshared` tokens, clients that log in as the same user within a minute may get the
 * same one. It stays valid while any of them uses it. A token names only its user, so it survives the loss of a role.
 */
export class SimpleTokens implements Tokens {
  readonly #ttlMs: number
  readonly #used = new Set<string>()
  /** By user. */
  readonly #shared = new Map<string, Shared>()
  #renewing = false

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs
  }

  async issue(node: KvNode, user: AuthUser, { tokens }: AuthState): Promise<Result<string>> {
    const shared = this.#shared.get(user.name)
    const isUsable =
      shared?.credentialRevision === user.credentialRevision &&
      (tokens.get(shared.hash)?.expires ?? 0) - Date.now() >= this.#ttlMs
    if (isUsable) return ok(shared.token)
    const letters = Array.from({ length: LETTER_COUNT }, () => LETTERS[randomInt(LETTERS.length)]).join('')
    const issued = await this.#record(node, user, letters)
    if (issued.ok && tokens.size >= LIMITS.authTokensUnshared)
      this.#share(user, issued.value, hashOf(letters))
    return issued
  }

  /** An earlier token is kept: on a follower, the newest one is often not applied yet. */
  #share({ name, credentialRevision }: AuthUser, token: string, hash: string): void {
    if (this.#shared.get(name)?.credentialRevision === credentialRevision) return
    this.#shared.set(name, { token, hash, credentialRevision })
    setTimeout(() => this.#shared.delete(name), Math.min(SHARED_MS, this.#ttlMs / 4)).unref()
  }

  async #record(node: KvNode, user: AuthUser, letters: string): Promise<Result<string>> {
    const issued = await node.request(
      metaRequest({
        kind: 'tokenIssue',
        user: user.name,
        hash: hashOf(letters),
        credentialRevision: user.credentialRevision,
        ...this.#times(),
      }),
    )
    if (!issued.ok) return issued
    const reply = decodeReply(issued.value.body)
    return reply.kind === 'tokenIssued' ? ok(`${letters}.${reply.index}`) : refuse('internal')
  }

  read(node: KvNode, token: string, state: AuthState): Promise<Result<string>> {
    const [, letters = '', index = ''] = FORM.exec(token) ?? []
    const hash = hashOf(letters)
    const known = state.tokens.get(hash)
    const now = Date.now()
    if (letters === '' || known === undefined || String(known.index) !== index || known.expires <= now)
      return Promise.resolve(refuse('authTokenInvalid'))
    if (known.expires - now < this.#ttlMs) this.#renew(node, hash)
    return Promise.resolve(ok(known.user))
  }

  /** A quarter more than the time to live, so that a token that is used need not be renewed at every use. */
  #times(): { now: number; expires: number } {
    const now = Date.now()
    return { now, expires: now + Math.ceil(this.#ttlMs * 1.25) }
  }

  #renew(node: KvNode, hash: string): void {
    if (this.#used.size < LIMITS.authTokensMax) this.#used.add(hash)
    if (this.#renewing) return
    this.#renewing = true
    // Other tokens used in this turn are renewed with it. If that fails, the next use tries again.
    setImmediate(() => void this.#renewUsed(node))
  }

  /** Continues with tokens that were used meanwhile, because there may be no later use to renew them. */
  async #renewUsed(node: KvNode): Promise<void> {
    while (this.#used.size > 0) {
      const hashes = [...this.#used]
      await node.request(metaRequest({ kind: 'tokenRenew', hashes, ...this.#times() }))
      for (const hash of hashes) this.#used.delete(hash)
    }
    this.#renewing = false
  }
}

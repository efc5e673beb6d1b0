import { compare, op, type Keyspace } from 'kvorum'
import type { SessionStore as FastifyStore } from '@fastify/session'
import type { Session } from 'fastify'
import { Expiry } from './expiry.js'
import { repeated } from './repeated.js'
import { Writer } from './writer.js'

export interface SessionStoreOptions {
  /** Sessions are stored under `<name>/`. Default: 'sessions'. */
  readonly name?: string
  /** The lifetime of a session whose cookie has no expiry date, in milliseconds. Default: one day. */
  readonly ttlMs?: number
}

type Done = (error?: unknown) => void

const DAY_MS = 86_400_000
/** How long to remember a destroyed session. Must be longer than any request can take. */
const REQUEST_MS = 600_000

/**
 * A session store shared by all servers of a site: `app.register(session, { store: new SessionStore(db), ... })`. For
 * Express, use `expressStore`.
 *
 *     <name>/live/<id>      the session; deleted after its cookie expires
 *     <name>/ended/<id>     marks a session that was recently destroyed
 *
 * Without the marker, a request that was in flight when its user logged out could save the session again and log them
 * back in.
 */
export class SessionStore implements FastifyStore {
  readonly #db: Keyspace
  readonly #expiry: Expiry
  readonly #writer: Writer
  readonly #ttlMs: number

  constructor(db: Keyspace, options: SessionStoreOptions = {}) {
    this.#db = db.namespace(`${options.name ?? 'sessions'}/`)
    this.#expiry = new Expiry(db)
    this.#writer = new Writer(this.#db)
    this.#ttlMs = options.ttlMs ?? DAY_MS
  }

  get(id: string, done: (error: unknown, session?: Session | null) => void): void {
    this.#db
      .get(`live/${id}`)
      .then(entry => (entry === null ? null : (entry.json() as Session)))
      .then(session => done(null, session), done)
  }

  set(id: string, session: Session, done: Done = () => undefined): void {
    const text = JSON.stringify(session)
    this.#expiry
      .write(this.#ttlOf(session), lease =>
        this.#writer.commit(`live/${id}`, {
          compares: [compare.missing(`ended/${id}`)],
          success: [op.put(`live/${id}`, text, { lease })],
        }),
      )
      .then(() => done(), done)
  }

  /** Extends a session until its cookie expires, without overwriting what other requests have saved in it. */
  touch(id: string, session: Session, done: Done = () => undefined): void {
    this.#expiry
      .write(this.#ttlOf(session), lease =>
        this.#writer.commit(`live/${id}`, {
          compares: [compare.exists(`live/${id}`)],
          success: [op.put(`live/${id}`, '', { keepValue: true, lease })],
        }),
      )
      .then(() => done(), done)
  }

  destroy(id: string, done: Done = () => undefined): void {
    this.#expiry
      .write(REQUEST_MS, lease =>
        repeated(() =>
          this.#db
            .txn()
            .do(op.delete(`live/${id}`), op.put(`ended/${id}`, '', { lease }))
            .commit(),
        ),
      )
      .then(() => done(), done)
  }

  /**
   * Returns the time left until the cookie expires. A lease takes a duration, so the cluster's clocks do not matter.
   */
  #ttlOf({ cookie }: Session): number {
    const { expires } = cookie
    // Express also takes false for a cookie that lasts as long as the browser is open.
    return expires ? Math.max(0, new Date(expires).getTime() - Date.now()) : this.#ttlMs
  }
}

/**
 * The same store for express-session, which only accepts instances of its own `Store` class:
 * `app.use(session({ store: expressStore(session.Store, db), ... }))`.
 */
export function expressStore<Base extends object>(
  Store: abstract new () => Base,
  db: Keyspace,
  options: SessionStoreOptions = {},
): Base & Pick<SessionStore, 'get' | 'set' | 'touch' | 'destroy'> {
  const store = new SessionStore(db, options)
  // The types of express-session declare the class as abstract.
  return Object.assign(new (Store as new () => Base)(), {
    get: store.get.bind(store),
    set: store.set.bind(store),
    touch: store.touch.bind(store),
    destroy: store.destroy.bind(store),
  })
}

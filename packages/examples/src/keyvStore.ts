import { EventEmitter } from 'node:events'
import type { KeyvStoreAdapter, StoredData } from 'keyv'
import { op, type Entry, type Keyspace, type Operation, type OperationResult, type PutOptions } from 'kvorum'
import { Expiry } from './expiry.js'
import { repeated } from './repeated.js'
import { isMarker, Writer } from './writer.js'

export interface KeyvStoreOptions {
  /** All keys are stored under `<name>/`, which should not be used for anything else. Default: 'keyv'. */
  readonly name?: string
}

/** An entry as Keyv passes it to `setMany`. */
interface Item {
  readonly key: string
  readonly value: string
  /** In milliseconds. If omitted, the entry never expires. */
  readonly ttl?: number
}

/** Limits for one transaction, chosen to fit the servers' default settings along with what `Writer` adds. */
const OPERATIONS_MAX = 120
const BYTES_MAX = 2 ** 20
/** About 250 years. The servers refuse leases that are much longer, so a value with a longer TTL gets none. */
const TTL_MAX_MS = 8e12

/**
 * A storage adapter for Keyv 5 and 6: `new Keyv({ store: new KeyvStore(db), namespace: 'prices' })`.
 *
 * Keyv prefixes each key with its namespace and a colon, so clearing the namespace `a` also clears `a:b`. Do not set
 * `useKeyPrefix: false`: `clear` and iteration would find no keys.
 *
 * Keyv checks expiry itself, to the millisecond; the servers delete an expired value a little later. The store
 * has no `has` or `hasMany`, because Keyv 5 would then leave out that check.
 *
 * With etcd, a write that timed out can still arrive late. It cannot undo a newer one, unless one of them is a `clear`.
 */
export class KeyvStore extends EventEmitter implements KeyvStoreAdapter {
  /** Keyv only iterates over stores whose dialect it recognizes. */
  readonly opts = { dialect: 'etcd', url: '' }
  /**
   * Set by Keyv 5. Only declared here: if the property existed, Keyv 6 would expect the store to prefix the keys
   * itself.
   */
  declare namespace?: string | undefined
  readonly #db: Keyspace
  readonly #expiry: Expiry
  readonly #writer: Writer

  constructor(db: Keyspace, options: KeyvStoreOptions = {}) {
    super()
    this.#db = db.namespace(`${options.name ?? 'keyv'}/`)
    this.#expiry = new Expiry(db)
    this.#writer = new Writer(this.#db)
  }

  async get<Value>(key: string): Promise<StoredData<Value> | undefined> {
    return textOf(await this.#db.get(key)) as StoredData<Value>
  }

  async getMany<Value>(keys: string[]): Promise<StoredData<Value | undefined>[]> {
    const found = await this.#read(keys)
    return found.map(
      result => textOf(result.kind === 'range' ? result.entries[0] : undefined) as StoredData<Value>,
    )
  }

  async set(key: string, value: string, ttl?: number): Promise<boolean> {
    await this.setMany([{ key, value, ...(ttl === undefined ? {} : { ttl }) }])
    return true
  }

  /** The types of Keyv 5 expect no result, but Keyv passes it on to its caller, who expects a boolean for each entry. */
  setMany(given: readonly Item[]): Promise<boolean[]> & Promise<void>
  async setMany(given: readonly Item[]): Promise<unknown> {
    // A transaction cannot write the same key twice, so keep only the last value for each key.
    const items = [...new Map(given.map(item => [item.key, item])).values()]
    for (const ttl of new Set(items.map(item => item.ttl))) {
      const equal = items.filter(item => item.ttl === ttl)
      const write = (options: PutOptions): Promise<unknown> =>
        this.#write(equal, ({ key, value }) => op.put(key, value, options), sizeOf)
      const lasts = ttl === undefined || ttl > TTL_MAX_MS
      await (lasts ? write({}) : this.#expiry.write(ttl, lease => write({ lease })))
    }
    return given.map(() => true)
  }

  async delete(key: string): Promise<boolean> {
    return this.deleteMany([key])
  }

  async deleteMany(keys: string[]): Promise<boolean> {
    const results = await this.#write(
      keys.map(key => ({ key })),
      ({ key }) => op.delete(key),
    )
    return results.some(result => result.kind === 'delete' && result.deleted > 0)
  }

  async clear(): Promise<void> {
    await repeated(() => this.#db.delete(this.#keysOf(this.namespace)))
  }

  async *iterator<Value>(namespace?: string): AsyncGenerator<(string | Awaited<Value> | undefined)[], void> {
    for await (const entry of this.#db.entries(this.#keysOf(namespace)))
      if (!isMarker(entry.key)) yield [entry.name, entry.text()]
  }

  /** Does nothing: the caller owns the client and is responsible for closing it. */
  async disconnect(): Promise<void> {}

  #keysOf(namespace: string | undefined): { readonly prefix: string } | { readonly all: true } {
    return namespace === undefined || namespace === '' ? { all: true } : { prefix: `${namespace}:` }
  }

  /** Reads the keys in as few transactions as possible. */
  async #read(keys: readonly string[]): Promise<OperationResult[]> {
    const results: OperationResult[] = []
    for (const part of inParts(keys, () => 0))
      results.push(...(await this.#db.txn({ success: part.map(key => op.get(key)) })).results)
    return results
  }

  async #write<Each extends { readonly key: string }>(
    items: readonly Each[],
    operation: (item: Each) => Operation,
    size: (item: Each) => number = () => 0,
  ): Promise<OperationResult[]> {
    const results: OperationResult[] = []
    for (const part of inParts(items, size))
      results.push(...(await this.#writer.commit(part[0]!.key, { success: part.map(operation) })))
    return results
  }
}

function* inParts<Each>(items: readonly Each[], size: (item: Each) => number): Generator<Each[]> {
  let part: Each[] = []
  let bytes = 0
  for (const item of items) {
    if (part.length === OPERATIONS_MAX || (part.length > 0 && bytes + size(item) > BYTES_MAX)) {
      yield part
      part = []
      bytes = 0
    }
    part.push(item)
    bytes += size(item)
  }
  if (part.length > 0) yield part
}

const sizeOf = ({ key, value }: Item): number => Buffer.byteLength(key) + Buffer.byteLength(value)

const textOf = (entry: Entry | null | undefined): string | undefined => entry?.text()

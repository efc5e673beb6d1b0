import { checkFunction } from './arguments.js'
import { checkCodec, decoded, type Codec } from './codecs.js'
import type { Entry } from './entry.js'
import { ownBytes, ownKeys, type Bytes, type Keys } from './keys.js'
import type { Keyspace } from './keyspace.js'
import type { PutOptions, PutResult, RangeOptions, ReadOptions } from './operations.js'
import type { CallOptions } from './options.js'
import type { PagesOptions } from './pages.js'
import type { ViewOptions } from './recipes/view.js'
import { compare, op } from './txn.js'
import { TypedWatcher } from './typedWatcher.js'
import type { WatchOptions } from './watch.js'

/** An entry with its decoded value. */
export interface TypedEntry<Value> {
  /** The key as UTF-8. */
  readonly name: string
  readonly value: Value
  readonly entry: Entry
}

/** Keys whose values share one format; see `Keyspace.values`. */
export class Values<Value> {
  readonly #db: Keyspace
  readonly #codec: Codec<Value>

  /** @internal */
  constructor(db: Keyspace, codec: Codec<Value>) {
    this.#db = db
    this.#codec = checkCodec(codec)
  }

  async put(key: Bytes, value: Value, options: PutOptions & CallOptions = {}): Promise<PutResult> {
    return this.#db.put(key, this.#codec.encode(value), options)
  }

  /** Resolves with null if the key does not exist. */
  async get(key: Bytes, options: ReadOptions & CallOptions = {}): Promise<Value | null> {
    const entry = await this.#db.get(key, options)
    return entry === null ? null : this.#typed(entry).value
  }

  /**
   * Replaces the value with the result of `change`, and resolves with the new value. If another client modifies the key
   * first, `change` is called again. It receives null if the key does not exist, and can return null to delete it. Like
   * a plain `put`, this detaches the key from its lease. `change` may be async.
   */
  async update(
    key: Bytes,
    change: (value: Value | null) => Value | null | Promise<Value | null>,
    options: CallOptions = {},
  ): Promise<Value | null> {
    checkFunction('the change of update', change)
    const own = ownBytes(key)
    return this.#db.transact(async tx => {
      const entry = await tx.get(own)
      const value = await change(entry === null ? null : this.#typed(entry).value)
      if (value === null) tx.delete(own)
      else tx.put(own, this.#codec.encode(value))
      return value
    }, options)
  }

  /** Creates the key if it does not exist. Resolves with false, without writing, if it does. */
  async create(key: Bytes, value: Value, options: CallOptions = {}): Promise<boolean> {
    const txn = { compares: [compare.missing(key)], success: [op.put(key, this.#codec.encode(value))] }
    return (await this.#db.txn(txn, options)).succeeded
  }

  async range(
    keys: Keys,
    options: Omit<RangeOptions, 'keysOnly' | 'countOnly'> & CallOptions = {},
  ): Promise<readonly TypedEntry<Value>[]> {
    return (await this.#db.range(keys, options)).entries.map(entry => this.#typed(entry))
  }

  /** All entries, fetched in pages at the same revision. */
  entries(
    keys: Keys,
    options: Omit<PagesOptions, 'keysOnly'> & CallOptions = {},
  ): AsyncGenerator<TypedEntry<Value>, void, undefined> {
    return this.#entries(ownKeys(keys), options)
  }

  async *#entries(
    keys: Keys,
    options: PagesOptions & CallOptions,
  ): AsyncGenerator<TypedEntry<Value>, void, undefined> {
    for await (const entry of this.#db.entries(keys, options)) yield this.#typed(entry)
  }

  watch(keys: Keys, options: WatchOptions = {}): TypedWatcher<Value> {
    return new TypedWatcher(this.#db.watch(keys, options), this.#codec)
  }

  /** Yields all selected entries in key order, and the full updated list after every change. */
  view(keys: Keys, options: ViewOptions = {}): AsyncGenerator<readonly TypedEntry<Value>[], void, undefined> {
    return this.#view(ownKeys(keys), options)
  }

  async *#view(
    keys: Keys,
    options: ViewOptions,
  ): AsyncGenerator<readonly TypedEntry<Value>[], void, undefined> {
    for await (const entries of this.#db.view(keys, options)) yield entries.map(entry => this.#typed(entry))
  }

  #typed(entry: Entry): TypedEntry<Value> {
    return { name: entry.name, value: decoded(this.#codec, entry.name, entry.value), entry }
  }
}

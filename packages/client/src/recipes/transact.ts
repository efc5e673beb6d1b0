import { EMPTY, toKeyString } from '@kvorum/model'
import type { Init, pb } from '@kvorum/protocol'
import { checkFunction } from '../arguments.js'
import { backoffMs } from '../backoff.js'
import { sleep } from '../clock.js'
import { Entry } from '../entry.js'
import { invalid, KvorumError } from '../error.js'
import { bytesOf, type Bytes } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import { unlessAborted } from '../linkedSignal.js'
import { checkNames } from '../optionNames.js'
import type { RangeResult } from '../operations.js'
import type { CallOptions } from '../options.js'
import { compare, op, type Comparison, type Operation } from '../txn.js'
import type { RetryLines, Turn } from './retryLines.js'

/**
 * The argument of a `transact` callback. Reads see the store at a single revision, plus the transaction's own writes.
 * Writes are buffered until the callback resolves; after that, `put` and `delete` throw ERR_KV_INVALID_ARGUMENT.
 */
export class Transaction {
  readonly #db: Keyspace
  readonly #options: CallOptions
  /** That of the first read, for all the others; null: nothing was read yet. */
  #revision: Promise<number> | null = null
  readonly #read = new Map<string, Entry | null>()
  readonly #written = new Map<string, Operation>()
  #isCompacted = false
  #isSealed = false

  /** @internal */
  constructor(db: Keyspace, options: CallOptions) {
    this.#db = db
    this.#options = options
  }

  /** Resolves with null if the key does not exist. Entries put in this transaction have revision and version 0. */
  async get(key: Bytes): Promise<Entry | null> {
    const bytes = bytesOf('a key', key)
    const name = toKeyString(bytes)
    const written = this.#written.get(name)
    if (written !== undefined) return written.kind === 'put' ? unwritten(bytes, written.request) : null
    const known = this.#read.get(name)
    if (known !== undefined) return known
    const { entries } = await this.#fetch(bytes)
    const entry = entries[0] ?? null
    this.#read.set(name, entry)
    return entry
  }

  async #fetch(key: Uint8Array): Promise<RangeResult> {
    if (this.#revision !== null) return this.#fetchAt(key, await this.#revision)
    const first = this.#db.range({ key }, this.#options)
    this.#revision = first.then(({ revision }) => revision)
    this.#revision.catch(() => (this.#revision = null))
    return first
  }

  async #fetchAt(key: Uint8Array, revision: number): Promise<RangeResult> {
    try {
      return await this.#db.range({ key }, { ...this.#options, revision })
    } catch (error) {
      this.#isCompacted ||= isCompaction(error)
      throw error
    }
  }

  put(key: Bytes, value: Bytes, options: { readonly lease?: bigint | { readonly id: bigint } } = {}): void {
    const bytes = bytesOf('a key', key)
    this.#write(bytes, op.put(bytes, value, options))
  }

  delete(key: Bytes): void {
    const bytes = bytesOf('a key', key)
    this.#write(bytes, op.delete({ key: bytes }))
  }

  #write(key: Uint8Array, operation: Operation): void {
    if (this.#isSealed)
      throw invalid(
        'the callback of transact has already returned, so this write is not part of the transaction; await all work inside the callback',
      )
    this.#written.set(toKeyString(key), operation)
  }

  /** Refuses further writes, which would never be sent. @internal */
  seal(): void {
    this.#isSealed = true
  }

  /** Whether a read has failed because the transaction's revision was compacted. @internal */
  get isCompacted(): boolean {
    return this.#isCompacted
  }

  /** What was read must not have changed since. @internal */
  get compares(): readonly Comparison[] {
    return [...this.#read].map(([name, entry]) =>
      compare.mod({ key: Buffer.from(name, 'latin1') }, '=', entry?.modRevision ?? 0),
    )
  }

  /** The keys that it has read and will change. @internal */
  get contended(): readonly string[] {
    return [...this.#read.keys()].filter(name => this.#written.has(name))
  }

  /** @internal */
  get operations(): readonly Operation[] {
    return [...this.#written.values()]
  }
}

const unwritten = (key: Uint8Array, { value = EMPTY, lease = 0n }: Init<pb.PutRequest>): Entry =>
  new Entry({ key, value, create_revision: 0, mod_revision: 0, version: 0, lease })

const isCompaction = (error: unknown): boolean =>
  error instanceof KvorumError && error.code === 'ERR_KV_COMPACTED'

const PAUSES = { attemptsMax: Infinity, initialMs: 2, maxMs: 250 }

/**
 * Software transactional memory: runs `work` until nothing that it has read was changed by others before its own changes
 * were written, all at one revision. It may run several times, and must do nothing else that counts.
 */
export async function transact<Result>(
  db: Keyspace,
  lines: RetryLines,
  work: (tx: Transaction) => Promise<Result>,
  options: CallOptions,
): Promise<Result> {
  checkFunction('the work of transact', work)
  checkNames('call', options)
  options.signal?.throwIfAborted()
  let turn: Turn | null = null
  try {
    for (let failures = 1; ; failures++) {
      const tx = new Transaction(db, options)
      const result = await attempt(tx, work)
      if (result !== null && (await commit(db, tx, options))) return result.value
      const isNew: boolean = turn === null || turn.isOver
      if (isNew) turn = lines.enter(tx.contended, db.clock)
      const reached = isNew ? turn!.reached : null
      if (reached !== null) await unlessAborted(reached, options.signal ?? undefined)
      else await sleep(db.clock, backoffMs(PAUSES, failures, db.clock.random()), options.signal)
    }
  } finally {
    turn?.end()
  }
}

/** False: something that it has read has changed. */
async function commit(db: Keyspace, tx: Transaction, options: CallOptions): Promise<boolean> {
  tx.seal()
  const { compares, operations } = tx
  // What was only read was so at one revision.
  return operations.length === 0 || (await db.txn({ compares, success: operations }, options)).succeeded
}

/** Null: the revision that it reads has been compacted meanwhile. */
async function attempt<Result>(
  tx: Transaction,
  work: (tx: Transaction) => Promise<Result>,
): Promise<{ readonly value: Result } | null> {
  try {
    return { value: await work(tx) }
  } catch (error) {
    if (tx.isCompacted && isCompaction(error)) return null
    throw error
  }
}

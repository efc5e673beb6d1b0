import { equalBytes } from '@kvorum/model'
import { bytesOf, type Bytes } from '../keys.js'
import type { Entry } from '../entry.js'
import { KvorumError } from '../error.js'
import type { Keyspace } from '../keyspace.js'
import type { Lease } from '../lease.js'
import { unlessAborted } from '../linkedSignal.js'
import { checkNames } from '../optionNames.js'
import type { CallOptions } from '../options.js'
import { compare, op, type Operation } from '../txn.js'
import { nextChange } from './changes.js'
import { acquiredIn, inTurn, Lock } from './lock.js'
import { OneAtATime } from './oneAtATime.js'
import { again, folderOf, type PlaceOptions } from './place.js'
import { UNTIL_ANSWERED } from './untilAnswered.js'

/**
 * Held by the winner of an election. It is a lock whose key stores the value that the leader publishes. Call `release`
 * to resign.
 */
export class Leadership extends Lock {
  readonly #db: Keyspace
  readonly #lease: Lease
  readonly #writes = new OneAtATime()
  /** The calls of `proclaim` that are under way, by their number. After one has failed, those that waited run at once. */
  readonly #running = new Map<number, Promise<void>>()
  #calls = 0
  /** The number of the newest call that has succeeded. */
  #published = 0
  /** Of the key, as last seen. */
  #modRevision: number

  constructor(db: Keyspace, key: Uint8Array, revision: number, lease: Lease) {
    super(key, revision, lease)
    this.#db = db
    this.#lease = lease
    this.#modRevision = revision
  }

  /** Publishes a new value. Rejects with ERR_KV_LOCK_LOST if this client is no longer the leader. */
  async proclaim(value: Bytes, options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    checkNames('signalOnly', options)
    const put = op.put(this.key, bytesOf('what a leader proclaims', value), { lease: this.#lease })
    const { signal } = options
    const call = ++this.#calls
    await this.#writes.run(() => {
      const writing = again(this.#db, () => this.#replace(call, put, signal), signal)
      this.#running.set(call, writing)
      return writing.finally(() => this.#running.delete(call))
    }, signal)
  }

  /** Whether a later call has published its value. Waits for those that may be about to. */
  async #isOutdated(call: number, signal: AbortSignal | undefined): Promise<boolean> {
    for (const [other, writing] of this.#running)
      if (other > call) await unlessAborted(Promise.allSettled([writing]), signal)
    return this.#published > call
  }

  /** Compares the last change, so that an attempt that arrives late cannot undo a newer value. */
  async #replace(call: number, put: Operation, signal: AbortSignal | undefined): Promise<void> {
    const { key } = this
    for (;;) {
      // Read before the check below, so that the write fails if a later call gets ahead of it.
      const seen = this.#modRevision
      if (await this.#isOutdated(call, signal)) return
      const compares = [compare.create({ key }, '=', this.revision), compare.mod({ key }, '=', seen)]
      const txn = { compares, success: [put], failure: [op.get(key)] }
      const { succeeded, revision, results } = await this.#db.txn(txn, signal === undefined ? {} : { signal })
      if (succeeded) {
        this.#modRevision = revision
        this.#published = Math.max(this.#published, call)
        return
      }
      const found = results[0]?.kind === 'range' ? results[0].entries[0] : undefined
      if (found?.createRevision !== this.revision)
        throw new KvorumError('ERR_KV_LOCK_LOST', 'leadership was lost: call campaign again first')
      this.#modRevision = found.modRevision
    }
  }
}

export async function campaign(
  db: Keyspace,
  name: Bytes,
  value: Bytes,
  options: Omit<PlaceOptions, 'value'>,
): Promise<Leadership> {
  const folder = folderOf('the name of an election', name)
  checkNames('lock', options)
  const published = bytesOf('the value of a candidate', value)
  const { key, revision, lease } = await inTurn(db, folder, { ...options, value: published }, 1)
  return acquiredIn(db, new Leadership(db, key, revision, lease))
}

const FIRST = { sortBy: 'create', order: 'ascending', limit: 1 } as const

/** The current leader with the value that it published last; null if there is none. */
export async function leaderOf(db: Keyspace, name: Bytes): Promise<Entry | null> {
  const { entries } = await db.range({ prefix: folderOf('the name of an election', name) }, FIRST)
  return entries[0] ?? null
}

/** The current leader, then every new leader and new value. Values that are quickly replaced may be skipped. */
export async function* leadersOf(
  db: Keyspace,
  name: Bytes,
  options: { readonly signal?: AbortSignal },
): AsyncGenerator<Entry, void, undefined> {
  checkNames('view', options)
  const prefix = folderOf('the name of an election', name)
  let told: Entry | null = null
  for (let call: CallOptions = options; ; call = { ...options, ...UNTIL_ANSWERED }) {
    const { entries, revision } = await db.range({ prefix }, { ...FIRST, ...call })
    const [leader] = entries
    if (leader !== undefined && !isSame(leader, told)) {
      told = leader
      yield leader
    }
    if (!(await nextChange(db, leader ?? { prefix }, revision + 1, options.signal))) return
  }
}

/** A restored or recreated cluster can give the same revision to another leader. */
const isSame = (leader: Entry, told: Entry | null): boolean =>
  leader.modRevision === told?.modRevision && equalBytes(leader.key, told.key)

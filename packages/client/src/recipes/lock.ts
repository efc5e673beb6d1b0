import { EMPTY, equalBytes } from '@kvorum/model'
import type { Entry } from '../entry.js'
import { invalid, type KvorumError } from '../error.js'
import type { Fence } from '../fence.js'
import { bytesOf, type Bytes } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import type { Lease } from '../lease.js'
import { wholeNumber } from '../numbers.js'
import { checkNames } from '../optionNames.js'
import { nextChange } from './changes.js'
import { untilFewer } from './departures.js'
import { nearTheFront } from './localLine.js'
import { confirmPlace, folderOf, takePlace, type Place, type PlaceOptions } from './place.js'
import { UNTIL_ANSWERED } from './untilAnswered.js'
import { revoke } from './revoke.js'

export type LockOptions = PlaceOptions

/**
 * An acquired lock or semaphore. It uses the same keys as etcd's lock recipe, so it is compatible with etcdctl and
 * other etcd clients. The oldest key under `<name>/` holds the lock.
 */
export class Lock {
  readonly key: Uint8Array
  /**
   * A fencing token: it increases with each new holder, so writes from an earlier holder can be rejected. See
   * `Keyspace.fenced`.
   */
  readonly revision: number
  readonly #lease: Lease

  constructor(key: Uint8Array, revision: number, lease: Lease) {
    this.key = key
    this.revision = revision
    this.#lease = lease
  }

  /**
   * Aborted when the lock's lease is lost or may have expired, or when the client is closed; others can then acquire
   * the lock. Not aborted by `release`, or if another client deletes the lock's key.
   */
  get signal(): AbortSignal {
    return this.#lease.signal
  }

  /** Releases the lock, so that the next waiter can acquire it. If it rejects, the lock is freed when its TTL ends. */
  release(): Promise<void> {
    return revoke(this.#lease)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }
}

/** The prefix of the namespace in which each lock was acquired. */
const PREFIXES = new WeakMap<Fence, Uint8Array>()

export function acquiredIn<Held extends Lock>(db: Keyspace, lock: Held): Held {
  PREFIXES.set(lock, db.namespacePrefix)
  return lock
}

/** The key of a lock is relative to its namespace. In any other, the lock would always look lost. */
export function checkNamespace(lock: Fence, prefix: Uint8Array): void {
  if (equalBytes(PREFIXES.get(lock) ?? prefix, prefix)) return
  throw invalid(
    'the lock was acquired in another namespace: call fenced there, and then namespace on the result',
  )
}

export const lockAt = (db: Keyspace, { key, revision, lease }: Place): Lock =>
  acquiredIn(db, new Lock(key, revision, lease))

export async function takeLock(db: Keyspace, name: Bytes, options: LockOptions): Promise<Lock> {
  return lockAt(db, await inTurn(db, folderOf('the name of a lock', name), options, 1))
}

/** A lock for `places` holders at a time. All who ask must name the same number. */
export async function takeSemaphore(
  db: Keyspace,
  name: Bytes,
  places: number,
  options: LockOptions,
): Promise<Lock> {
  const folder = folderOf('the name of a semaphore', name)
  return lockAt(db, await inTurn(db, folder, options, wholeNumber('places', places, 1)))
}

/** Whoever waits has a lease. To wait for another key could take for ever. */
const notInLine = ({ name }: Entry): KvorumError =>
  invalid(`the key ${name} is in the way: no other keys may be stored under the name of a lock or election`)

/** Has the place when fewer than `places` came earlier. */
export function inTurn(
  db: Keyspace,
  folder: Uint8Array,
  options: PlaceOptions,
  places: number,
): Promise<Place> {
  checkNames('lock', options)
  const value = bytesOf('the value of a lock', options.value ?? EMPTY)
  return takePlace(db, folder, value, options, (place, signal) =>
    nearTheFront(db, { folder, places, revision: place.revision }, signal, () =>
      untilTurn(db, folder, place, places, signal),
    ),
  )
}

async function untilTurn(
  db: Keyspace,
  folder: Uint8Array,
  place: Place,
  places: number,
  signal: AbortSignal,
): Promise<void> {
  // Its own key, and enough of those ahead that it need not read the line again whenever one of them goes.
  const limit = Math.min(2 * places, Number.MAX_SAFE_INTEGER)
  for (let keysOnly = true; ;) {
    const line = await db.range(
      { prefix: folder },
      {
        maxCreateRevision: place.revision,
        sortBy: 'create',
        order: 'descending',
        limit,
        keysOnly,
        signal,
        ...UNTIL_ANSWERED,
      },
    )
    const [own = null, ...before] = line.entries
    confirmPlace(place, own)
    const stray = before.find(({ lease }) => lease === 0n)
    if (stray !== undefined) {
      if (!keysOnly) throw notInLine(stray)
      // A server may leave the leases out of a list of keys only.
      keysOnly = false
      continue
    }
    if (before.length < places) return
    const from = line.revision + 1
    if (places === 1) await nextChange(db, before[0]!, from, signal, 'delete')
    else await untilFewer(db, folder, { keys: before.map(({ key }) => key), from }, places, signal)
  }
}

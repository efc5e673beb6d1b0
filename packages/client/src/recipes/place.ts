import { concatBytes, equalBytes, fromUtf8, utf8 } from '@kvorum/model'
import { sleep } from '../clock.js'
import type { Entry } from '../entry.js'
import { inDoubt, KvorumError } from '../error.js'
import { bytesOf, type Bytes } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import type { Lease } from '../lease.js'
import { linkSignals } from '../linkedSignal.js'
import { compare, op, type Txn, type TxnResult } from '../txn.js'
import { hedged } from './hedged.js'
import { revoke } from './revoke.js'

/** Options for acquiring a lock or semaphore, holding a barrier, or joining an election. */
export interface PlaceOptions {
  /** Seconds until others can take over if this client crashes or loses its connection. Default: 10. */
  readonly ttl?: number
  /** The value to store in the holder's key. Default: empty. */
  readonly value?: Bytes
  /** Cancels the wait when aborted. Has no effect once the lock is acquired. */
  readonly signal?: AbortSignal
}

/** A key below a name that goes with its lease. The revision that made it tells who came first. */
export interface Place {
  readonly key: Uint8Array
  readonly revision: number
  readonly lease: Lease
}

const TTL_DEFAULT = 10
const AGAIN_MS = 100
/** How long a caller whose wait has failed or was aborted waits for its key to be deleted. */
const LEAVE_MS = 1_000

/** Below it lie the keys of all who want the same: those of etcd's recipes. */
export const folderOf = (what: string, name: Bytes): Uint8Array => concatBytes(bytesOf(what, name), utf8('/'))

/** Joins, and waits for its turn; leaves again when that fails. `turn` confirms the place with its last read. */
export async function takePlace(
  db: Keyspace,
  folder: Uint8Array,
  value: Uint8Array,
  { ttl = TTL_DEFAULT, signal: given }: PlaceOptions,
  turn: (place: Place, signal: AbortSignal) => Promise<void> = async (place, signal) =>
    confirmPlace(place, await db.get(place.key, { signal })),
): Promise<Place> {
  given?.throwIfAborted()
  const lease = await leaseFor(db, ttl, given)
  const { signal, unlink } = linkSignals(lease.signal, given)
  const key = concatBytes(folder, utf8(lease.id.toString(16)))
  try {
    const revision = await join(db, key, value, lease, signal)
    const place = { key, revision, lease }
    await turn(place, signal)
    return place
  } catch (error) {
    await leave(db, revoke(lease))
    throw error
  } finally {
    unlink()
  }
}

export function confirmPlace({ key, revision }: Place, found: Entry | null): void {
  if (found?.createRevision !== revision || !equalBytes(found.key, key))
    throw new KvorumError('ERR_KV_LEASE_LOST', `the key ${fromUtf8(key)} was deleted by somebody else`)
}

/** A slow revocation goes on in the background. If it fails, the lease expires. */
export function leave(db: Keyspace, revoking: Promise<void>): Promise<void> {
  return new Promise(resolve => {
    const cancel = db.clock.timer(LEAVE_MS, resolve)
    void revoking.then(resolve, () => resolve()).finally(cancel)
  })
}

async function join(
  db: Keyspace,
  key: Uint8Array,
  value: Uint8Array,
  lease: Lease,
  signal: AbortSignal,
): Promise<number> {
  const txn: Txn = {
    compares: [compare.missing(key)],
    success: [op.put(key, value, { lease })],
    failure: [op.get(key)],
  }
  const { succeeded, revision, results } = await untilKnown(db, txn, signal)
  const [found] = results
  return succeeded || found?.kind !== 'range' ? revision : (found.entries[0]?.createRevision ?? 0)
}

/** For a transaction of which a second sending only finds what the first one has done. */
export const untilKnown = (db: Keyspace, txn: Txn, signal: AbortSignal | undefined): Promise<TxnResult> =>
  again(db, () => db.txn(txn, signal === undefined ? {} : { signal }), signal)

/** A spare one ends by itself, whether its answer got lost or came late. */
export async function leaseFor(db: Keyspace, ttl: number, signal?: AbortSignal): Promise<Lease> {
  let winner: Lease | null = null
  const grant = async (): Promise<Lease> => {
    if (winner !== null) return winner
    const lease = await db.lease(ttl, signal === undefined ? {} : { signal })
    if (winner !== null) lease.release()
    return (winner ??= lease)
  }
  return hedged(db.clock, again(db, grant, signal), grant)
}

const LASTING: ReadonlySet<string> = new Set(['ERR_KV_CLOSED', 'ERR_KV_NO_SPACE'])

/** For a write that does no harm when it is carried out twice: asks until it is known to have been. */
export async function again<Result>(
  db: Keyspace,
  write: () => Promise<Result>,
  signal: AbortSignal | undefined,
): Promise<Result> {
  for (let isRetry = false; ; isRetry = true) {
    try {
      if (isRetry) await sleep(db.clock, AGAIN_MS, signal)
      return await write()
    } catch (error) {
      const isUnknown = error instanceof KvorumError && error.outcome === 'unknown'
      // The failure of a retry says nothing about the attempts before it.
      if (!isUnknown || LASTING.has(error.code) || error === signal?.reason)
        throw isRetry ? inDoubt(error) : error
    }
  }
}

import { compare, op, type KvorumClient, type Lease, type RawClient } from '@kvorum/client'

export const PREFIX = 'large/'

export interface Stored {
  readonly db: KvorumClient
  readonly raw: RawClient
  readonly keys: readonly string[]
  /** Has all the keys. */
  readonly lease: Lease
}

/** Begins its requests, all at once. */
export type ValueLoad = (stored: Stored) => Promise<unknown>[]

const TXN_KEYS = 100
const LEASE_QUERIES = 20

const inTxns = (keys: readonly string[]): string[][] =>
  Array.from({ length: Math.ceil(keys.length / TXN_KEYS) }, (_, at) =>
    keys.slice(at * TXN_KEYS, (at + 1) * TXN_KEYS),
  )

async function replay({ db, keys }: Stored): Promise<void> {
  let left = keys.length
  for await (const { kind } of db.watch({ prefix: PREFIX }, { from: 1 }))
    if (kind === 'put' && --left === 0) return
}

/** These change nothing, so they share a cluster. */
export const READS: Record<string, ValueLoad> = {
  "list a lease's keys": ({ raw, lease }) =>
    Array.from({ length: LEASE_QUERIES }, () =>
      raw.call('etcdserverpb.Lease/LeaseTimeToLive', { ID: lease.id, keys: true }),
    ),
  'watch from the start': stored => [replay(stored)],
  'get each': ({ db, keys }) => keys.map(async key => void (await db.get(key))),
  'compare in transactions': ({ db, keys }) =>
    inTxns(keys).map(some => db.txn({ compares: some.map(key => compare.exists(key)) })),
}

export const WRITES: Record<string, ValueLoad> = {
  'delete each': ({ db, keys }) => keys.map(key => db.delete({ key })),
  'delete in transactions': ({ db, keys }) =>
    inTxns(keys).map(some => db.txn({ success: some.map(key => op.delete({ key })) })),
  'delete the prefix': ({ db }) => [db.delete({ prefix: PREFIX })],
  'revoke their lease': ({ lease }) => [lease.revoke()],
}

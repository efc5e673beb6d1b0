import { op, type KvorumClient, type Lease } from '@kvorum/client'
import { times } from './big/work.js'

export interface Bulk {
  readonly db: KvorumClient
  /** The member that `db` is connected to. */
  readonly endpoint: string
  /** A multiple of `TXN_KEYS`. */
  readonly keys: number
}

/** Prepares the cluster, and returns the work that is measured. */
export type BulkLoad = (bulk: Bulk) => Promise<() => Promise<unknown>>

export const TXN_KEYS = 100
const VALUE = 'v'.repeat(256)
const ALL = { prefix: 'bulk/' }

function write({ db, keys }: Bulk, options: { lease?: Lease } = {}): Promise<void> {
  const putsFrom = (first: number) =>
    Array.from({ length: TXN_KEYS }, (_, at) => op.put(`${ALL.prefix}${first + at}`, VALUE, options))
  return times(keys / TXN_KEYS, at => db.txn({ success: putsFrom(at * TXN_KEYS) }))
}

const revisionOf = async ({ db }: Bulk): Promise<number> => (await db.put('revision', '')).revision

async function replay({ db }: Bulk, from: number, events: number): Promise<void> {
  let left = events
  for await (const { kind } of db.watch(ALL, { from })) if (kind === 'put' && --left === 0) return
}

async function readSnapshot({ db }: Bulk): Promise<void> {
  for await (const piece of db.snapshot()) void piece
}

const plain =
  (work: (bulk: Bulk) => Promise<unknown>): BulkLoad =>
  async bulk =>
  () =>
    work(bulk)

/** They run in this order on one cluster. */
export const BULK_LOADS: Record<string, BulkLoad> = {
  'write in transactions': plain(write),
  overwrite: plain(write),
  count: plain(({ db }) => db.count(ALL)),
  'list the keys': plain(({ db }) => db.range(ALL, { keysOnly: true })),
  'list the newest ten': plain(({ db }) => db.range(ALL, { sortBy: 'mod', order: 'descending', limit: 10 })),
  'watch from the start': plain(bulk => replay(bulk, 1, 2 * bulk.keys)),
  hash: plain(({ db, endpoint }) => db.hashKv(endpoint)),
  snapshot: plain(readSnapshot),
  'delete the prefix': plain(({ db }) => db.delete(ALL)),
  compact: async bulk => {
    const revision = await revisionOf(bulk)
    return () => bulk.db.compact(revision, { physical: true })
  },
  'revoke their lease': async bulk => {
    const lease = await bulk.db.lease(3_600)
    await write(bulk, { lease })
    return () => lease.revoke()
  },
}

import { compare, op, type KvorumClient, type Lease } from '@kvorum/client'
import { each, PATIENCE_MS, type Crowd, type Load } from './crowd.js'

/** The requests that the Mutex of etcd's Go client makes. */

const LINE = { prefix: 'lock/' }
const PATIENT = { timeoutMs: PATIENCE_MS }

const keyOf = ({ id }: Lease): string => `${LINE.prefix}${id.toString(16)}`

/** A cluster with shards raises its level when a lease is first reused, so that is done beforehand. */
async function leasesOf({ plainClient, size }: Crowd): Promise<Lease[]> {
  const lease = await plainClient(0).lease(600)
  for (let at = 0; at < 10; at++) await plainClient(0).put('first', '', { lease })
  return Promise.all(each(size, at => plainClient(at).lease(600)))
}

/** Joins the line and finds the holder, in one transaction. Returns its revision. */
async function join(db: KvorumClient, lease: Lease): Promise<number> {
  const key = keyOf(lease)
  const holder = op.range(LINE, { sortBy: 'create', order: 'ascending', limit: 1 })
  const txn = {
    compares: [compare.missing(key)],
    success: [op.put(key, '', { lease }), holder],
    failure: [op.get(key), holder],
  }
  return (await db.txn(txn, PATIENT)).revision
}

async function reachFront(db: KvorumClient, joined: number): Promise<void> {
  const signal = AbortSignal.timeout(PATIENCE_MS)
  const ahead = { sortBy: 'create', order: 'descending', limit: 1, maxCreateRevision: joined - 1 } as const
  for (;;) {
    const { entries, revision } = await db.range(LINE, { ...ahead, ...PATIENT, signal })
    if (entries[0] === undefined) return
    for await (const { kind } of db.watch(entries[0].key, { from: revision, signal }))
      if (kind === 'delete') break
  }
}

export const mutexJoins: Load = async crowd => {
  const leases = await leasesOf(crowd)
  return at => join(crowd.plainClient(at), leases[at]!)
}

export const mutex: Load = async crowd => {
  const leases = await leasesOf(crowd)
  return async at => {
    const [db, lease] = [crowd.plainClient(at), leases[at]!]
    await reachFront(db, await join(db, lease))
    await db.get(keyOf(lease))
    await db.delete(keyOf(lease))
  }
}

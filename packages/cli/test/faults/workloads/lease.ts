import { op, RawClient, type Keyspace } from '@kvorum/client'
import { leaseId } from '@kvorum/model'
import { DEADLINE_MS, pause } from '../../process/until.js'
import { checkLease, type LeaseEvent, type LeaseLife } from '../check/lease.js'
import { inEveryShard, readTogether } from './keys.js'
import { CALL_MS, failedCall, plainOptions, Workers } from './workers.js'
import type { StartWorkload } from './workload.js'

const TTL = 2
const LOOK_MS = 200

/** Leases with a key in every shard are renewed for a while, and then revoked or left to expire. */
export const startLease: StartWorkload = ({ endpoints }, random) => {
  const workers = new Workers(endpoints)
  const renewers = new Map(endpoints.map(endpoint => [endpoint, new RawClient(plainOptions(endpoint))]))
  const leases: ObservedLease[] = []
  for (const revokes of [true, false])
    workers.repeat(async (db, endpoint) => {
      const lease = await ObservedLease.grant(db)
      leases.push(lease)
      for (let left = random.int(0, revokes ? 2 : 12); left > 0 && !workers.stopping; left--) {
        await pause(LOOK_MS)
        await lease.renew(renewers.get(endpoint)!).catch(failedCall)
        await lease.isGone(db).catch(failedCall)
      }
      if (revokes) await lease.revoke(db)
      while (!workers.stopping && (await lease.isGone(db).catch(failedCall)) !== true) await pause(LOOK_MS)
      if (!workers.stopping) await lease.renew(renewers.get(endpoint)!)
    })
  return {
    progress: () => leases.length,
    close: async () => void (await Promise.all([workers, ...renewers.values()].map(each => each.close()))),
    async check() {
      await workers.stop()
      const history = await untilGone(workers.reader, leases)
      return { checked: history.length, problems: history.flatMap(life => [...checkLease(life)]), history }
    },
  }
}

/** Also reads those that ended long ago: their keys must not have come back. */
async function untilGone(db: Keyspace, leases: readonly ObservedLease[]): Promise<LeaseLife[]> {
  const deadline = performance.now() + DEADLINE_MS
  for (const lease of leases)
    while (!(await lease.isGone(db)) && performance.now() < deadline) await pause(LOOK_MS)
  return leases.map(lease => lease.life)
}

class ObservedLease {
  readonly #id: bigint
  readonly #keys: readonly string[]
  readonly #events: LeaseEvent[]

  private constructor(id: bigint, until: number) {
    this.#id = id
    this.#keys = inEveryShard(`lease/${id}`)
    this.#events = [{ kind: 'renewed', until }]
  }

  static async grant(db: Keyspace): Promise<ObservedLease> {
    const sent = performance.now()
    const lease = await db.lease(TTL)
    lease.release()
    const observed = new ObservedLease(lease.id, sent + lease.ttl * 1_000)
    await db.txn({ success: observed.#keys.map(key => op.put(key, '', { lease })) })
    return observed
  }

  get life(): LeaseLife {
    return { name: String(this.#id), keys: this.#keys.length, events: this.#events }
  }

  async renew(client: RawClient): Promise<void> {
    const stream = await client.stream('etcdserverpb.Lease/LeaseKeepAlive')
    const timeout = setTimeout(() => stream.cancel(), CALL_MS)
    const sent = performance.now()
    try {
      stream.send({ ID: leaseId(this.#id) })
      for await (const { TTL: ttl } of stream) {
        if (ttl > 0) this.#events.push({ kind: 'renewed', until: sent + ttl * 1_000 })
        return
      }
    } finally {
      clearTimeout(timeout)
    }
  }

  async revoke(db: Keyspace): Promise<void> {
    this.#events.push({ kind: 'revoking' })
    await db.revokeLease(this.#id)
    this.#events.push({ kind: 'revoked' })
  }

  async isGone(db: Keyspace): Promise<boolean> {
    const keys = (await readTogether(db, this.#keys)).length
    this.#events.push({ kind: 'read', time: performance.now(), keys })
    return keys === 0
  }
}

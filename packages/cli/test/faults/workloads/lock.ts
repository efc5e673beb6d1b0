import { KvorumClient, KvorumError, type Entry, type Keyspace, type Lock } from '@kvorum/client'
import { pause } from '../../process/until.js'
import { checkLock, type Fenced, type FencedWrite } from '../check/lock.js'
import { inShard } from './keys.js'
import { PACE_MS, plainOptions, Workers } from './workers.js'
import type { Findings, StartWorkload } from './workload.js'

const LOCK = inShard(1, 'lock')
const COUNTER = inShard(2, 'lock-counter')
const HOLDER = inShard(2, 'lock-holder')
/** Seconds. A client that has lost its lease asks for a longer one: on a busy machine, renewals can be late. */
const TTL = 2
const LONG_TTL = 8
const WAIT_MS = 20_000

const numberOf = (entry: Entry | null): number => Number(entry?.text() ?? 0)
const acquire = (db: Keyspace, ttl: number): Promise<Lock> => db.lock(LOCK, { ttl, signal: timeout() })

/** Holders of a lock increment a counter in another shard, and keep trying after they have released or lost the lock. */
export const startLock: StartWorkload = ({ endpoints }, random) => {
  const workers = new Workers(endpoints)
  const counter = new Counter()
  const lostLease = new Set<string>()
  workers.repeat(async (db, endpoint) => {
    if (random.chance(0.05)) {
      const expiring = await acquireWithoutRenewal(endpoint)
      while (!workers.stopping && (await counter.increment(db, expiring))) await pause(PACE_MS)
      return
    }
    const lock = await acquire(db, lostLease.has(endpoint) ? LONG_TTL : TTL).catch((error: unknown) => {
      if (error instanceof KvorumError && error.code === 'ERR_KV_LEASE_LOST') lostLease.add(endpoint)
      throw error
    })
    lostLease.delete(endpoint)
    try {
      for (let left = random.int(1, 4); left > 0; left--) await counter.increment(db, lock)
    } finally {
      await lock.release()
    }
    await counter.increment(db, lock, { afterRelease: true })
  })
  return {
    progress: () => counter.writes.length,
    close: () => workers.close(),
    async check() {
      await workers.stop()
      return counter.check(workers.reader)
    },
  }
}

function timeout(): AbortSignal {
  const controller = new AbortController()
  const giveUp = (): void => controller.abort(new KvorumError('ERR_KV_TIMEOUT', 'the lock is still taken'))
  setTimeout(giveUp, WAIT_MS).unref()
  return controller.signal
}

/** Like a program that stalls: its lease expires while it thinks it holds the lock. */
async function acquireWithoutRenewal(endpoint: string): Promise<Lock> {
  const db = new KvorumClient(plainOptions(endpoint))
  try {
    return await acquire(db, TTL)
  } finally {
    await db.close()
  }
}

class Counter {
  readonly writes: FencedWrite[] = []
  readonly #others: Fenced[] = []
  #fencedOff = 0

  /** False if the fence refused the write. */
  async increment(db: Keyspace, lock: Lock, { afterRelease = false } = {}): Promise<boolean> {
    const read = numberOf(await db.get(COUNTER))
    try {
      const [fenced, token] = [db.fenced(lock), lock.revision]
      // Two at once, so that they share the lock on the fencing key.
      const results = await Promise.allSettled([
        fenced
          .put(COUNTER, String(read + 1), { prevKv: true })
          .then(({ revision, previous }) =>
            this.writes.push({ token, revision, read, replaced: numberOf(previous), afterRelease }),
          ),
        fenced.put(HOLDER, String(token)).then(({ revision }) => this.#others.push({ token, revision })),
      ])
      for (const result of results) if (result.status === 'rejected') throw result.reason
      return true
    } catch (error) {
      if (!(error instanceof KvorumError) || error.code !== 'ERR_KV_LOCK_LOST') throw error
      this.#fencedOff++
      return false
    }
  }

  async check(db: Keyspace): Promise<Findings> {
    const problems = [...checkLock(this.writes, numberOf(await db.get(COUNTER)), this.#others)]
    if (this.#fencedOff === 0) problems.push('the fence never refused a write')
    return { checked: this.writes.length + this.#fencedOff, problems, history: this.writes }
  }
}

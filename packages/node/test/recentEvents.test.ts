import t from 'tap'
import { NO_LEASE, type KeyValue, type RevisionEvents } from '@kvorum/model'
import { addRecent, createRecent, eventBytes, recentFrom, type RecentEvents } from '#src/watch/recent.js'

const POOL = Buffer.alloc(8_192, 'abcdefg')

function version(mod: number): KeyValue {
  const value = POOL.subarray(mod, mod + 90)
  return { key: POOL.subarray(0, 3), value, create: 1, mod, version: mod, lease: NO_LEASE, sub: 1 }
}

const put = (revision: number): RevisionEvents => ({
  revision,
  events: [{ kind: 'put', kv: version(revision), prev: version(revision - 1) }],
})

/** The revisions whose events still refer to the pool. */
const pooledIn = (recent: RecentEvents): number[] =>
  recentFrom(recent, recent.after + 1)!
    .filter(({ events }) =>
      events.some(({ kv, prev }) =>
        [kv.key, kv.value, prev!.key, prev!.value].some(({ buffer }) => buffer === POOL.buffer),
      ),
    )
    .map(({ revision }) => revision)

t.test(
  'events that stay for long let go of the buffers that their keys and values were cut from',
  async t => {
    const recent = createRecent(1)
    const add = (revision: number, now: number): void =>
      addRecent(recent, put(revision), 5 * eventBytes(put(2)), now)
    for (let revision = 2; revision <= 2_000; revision++) add(revision, 0)
    t.strictSame(pooledIn(recent), [1_996, 1_997, 1_998, 1_999, 2_000], 'a burst is not copied')
    add(2_001, 60_000)
    add(2_002, 120_000)
    t.strictSame(pooledIn(recent), [2_002])
    t.strictSame(recentFrom(recent, 1_998), [1_998, 1_999, 2_000, 2_001, 2_002].map(put))
  },
)

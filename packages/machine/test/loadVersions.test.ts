import t from 'tap'
import { fromUtf8, NO_LEASE, utf8, type StoreNeed, type WatchEvent } from '@kvorum/model'
import { createOverlay, createReader, overlaySnapshot, readHistory, runStep } from '@kvorum/machine'
import { createRandom } from './random.js'
import { createShard, execute, flush, type Shard } from './shard.js'

const PLAIN = { kind: 'put', lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false } as const
const UNLIMITED = { revisionsMax: Infinity, bytesMax: Infinity }
const PUTS = 1_000

function write(shard: Shard, keys: readonly string[]): void {
  for (const key of keys) {
    const value = utf8(`${key} at ${shard.machine.revision + 1}`)
    execute(shard, { kind: 'write', op: { ...PLAIN, key: utf8(key), value } })
  }
  flush(shard)
}

/** Reads without a fixed view, as a member does that has no replica. */
function replay(shard: Shard, prev: boolean, beforeFetch: (need: StoreNeed) => void): WatchEvent[] {
  const reader = createReader(shard.machine, overlaySnapshot(createOverlay()))
  const result = runStep(readHistory(reader, 1, reader.revision, UNLIMITED, { prev }), need => {
    beforeFetch(need)
    return shard.store.answer(need)
  })
  return result.ok ? result.value.events.flatMap(({ events }) => events) : []
}

const isRight = ({ kv, prev }: WatchEvent): boolean =>
  [kv, prev ?? kv].every(({ key, mod, value }) => fromUtf8(value) === `${fromUtf8(key)} at ${mod}`)

const HISTORIES: Record<string, (at: number) => string> = {
  'all versions are current': at => `k${at}`,
  'nearly all are replaced': at => `k${at % 5}`,
  'first replaced ones, then current ones': at => (at < PUTS / 2 ? 'hot' : `k${at}`),
}

for (const [title, keyAt] of Object.entries(HISTORIES)) {
  const keys = Array.from({ length: PUTS }, (_, at) => keyAt(at))

  t.test(`a version takes about one get: ${title}`, async t => {
    const shard = createShard()
    write(shard, keys)
    let gets = 0
    const events = replay(shard, false, need => (gets += need.gets.length))
    t.equal(events.filter(isRight).length, PUTS)
    t.ok(gets < 1.15 * PUTS, `${gets} gets`)
  })

  t.test(`versions that are replaced between two fetches are found: ${title}`, async t => {
    const random = createRandom(1)
    const shard = createShard()
    write(shard, keys)
    const events = replay(shard, true, () =>
      write(
        shard,
        Array.from({ length: 40 }, () => random.pick(keys)),
      ),
    )
    t.equal(events.filter(isRight).length, PUTS)
    t.equal(events.filter(({ prev }) => prev !== null).length, PUTS - new Set(keys).size)
  })
}

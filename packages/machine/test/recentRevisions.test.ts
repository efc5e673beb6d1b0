import t from 'tap'
import {
  fromUtf8,
  LIMITS,
  NO_LEASE,
  pointRange,
  prefixRange,
  rangeOp,
  utf8,
  type KeyRange,
  type RangeOp,
  type RangeReply,
} from '@kvorum/model'
import { createReader, overlaySnapshot, readPart, readRange, runStep } from '@kvorum/machine'
import { historyKey } from '#src/rows/rowKeys.js'
import { createRandom } from './random.js'
import { createShard, execute, flush, purge, read, type Shard } from './shard.js'

const PLAIN = { lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false }
const put = (shard: Shard, key: string, value: string): number =>
  execute(shard, { kind: 'write', op: { kind: 'put', key: utf8(key), value: utf8(value), ...PLAIN } })
    .revision
const remove = (shard: Shard, range: KeyRange): number =>
  execute(shard, { kind: 'write', op: { kind: 'delete', range, prevKv: false } }).revision

/** The answer, and what it took from the store. */
function readCounting({ machine, overlay, store }: Shard, op: RangeOp): RangeReply & { values: number } {
  let values = 0
  const result = runStep(readRange(createReader(machine, overlaySnapshot(overlay)), op), need => {
    const answer = store.answer(need)
    values += need.gets.length
    for (const [at, page] of answer.pages.entries()) if (need.scans[at]!.values) values += page.rows.length
    return answer
  })
  if (!result.ok) throw new Error(result.error.code)
  return { ...result.value.reply, values }
}

t.test('a range at a recent revision does not read the history of keys that are long gone', async t => {
  const shard = createShard()
  for (let holder = 0; holder < 2_000; holder++) {
    put(shard, `lock/${holder}`, '')
    remove(shard, pointRange(utf8(`lock/${holder}`)))
  }
  const revision = put(shard, 'lock/z', 'holder')
  remove(shard, pointRange(utf8('lock/z')))
  flush(shard)
  const { kvs, values } = readCounting(shard, rangeOp(prefixRange(utf8('lock/')), { revision }))
  t.same(
    kvs.map(({ value }) => fromUtf8(value)),
    ['holder'],
  )
  t.ok(values < 2 * LIMITS.pageRowsMax, `${values} of 4,000 rows`)
})

t.test('keys at a recent revision are counted without their values', async t => {
  const shard = createShard()
  for (let key = 0; key < 4_000; key++) put(shard, `pod/${key}`, 'old')
  const { revision } = shard.machine
  for (const key of ['pod/7', 'pod/new']) put(shard, key, 'new')
  remove(shard, pointRange(utf8('pod/8')))
  flush(shard)
  const { count, values } = readCounting(shard, rangeOp(prefixRange(utf8('pod/')), { revision, limit: 1 }))
  t.equal(count, 4_000)
  t.ok(values < 3 * LIMITS.pageRowsMax, `${values} values`)
})

/** More keys than fit one page. */
function withPods(): { shard: Shard; pods: KeyRange; revision: number } {
  const shard = createShard()
  for (let key = 0; key < 3 * LIMITS.pageRowsMax; key++) put(shard, `pod/${key}`, 'old')
  return { shard, pods: prefixRange(utf8('pod/')), revision: shard.machine.revision }
}

t.test(
  'a damaged history row of another key, which may be of another shard, is left to its owner',
  async t => {
    const { shard, pods, revision } = withPods()
    const key = historyKey(put(shard, 'other', ''), 0, utf8('other'))
    flush(shard)
    shard.store.write([{ key, value: utf8('damaged') }])
    t.equal(readCounting(shard, rangeOp(pods, { revision })).count, 3 * LIMITS.pageRowsMax)
  },
)

t.test('a late read of a transaction does not take compacted versions for damage', async t => {
  const { shard, pods } = withPods()
  const revision = remove(shard, pods)
  execute(shard, { kind: 'compact', revision })
  purge(shard)
  const op = { kind: 'delete', range: pods, prevKv: true } as const
  t.doesNotThrow(() => read(shard, reader => readPart(reader, op, [], revision)))
})

for (const seed of [1, 2, 3])
  t.test(`ranges at older revisions show what was there, seed ${seed}`, async t => {
    const random = createRandom(seed)
    const anyKey = (): string => `${random.below(300 * seed)}${random.pick(['', '\0', '\0\0'])}`
    const shard = createShard()
    if (seed % 2 === 0) shard.store.cache = createRandom(seed)
    const values = new Map<string, string>()
    const states: { revision: number; pairs: [string, string][] }[] = []
    const change = (value: string): void => {
      const key = anyKey()
      const prefix = random.chance(0.02) ? key.slice(0, 2) : null
      if (prefix !== null) {
        remove(shard, prefixRange(utf8(prefix)))
        for (const other of values.keys()) if (other.startsWith(prefix)) values.delete(other)
      } else if (random.chance(0.25)) {
        remove(shard, pointRange(utf8(key)))
        values.delete(key)
      } else {
        put(shard, key, value)
        values.set(key, value)
      }
    }
    const isRight = ({ revision, pairs }: (typeof states)[number]): boolean => {
      const [start, end] = random.chance(0.5) ? ['0', 'z'] : [anyKey(), anyKey()].sort()
      const limit = random.pick([0, 0, 1, 200])
      const range = { start: utf8(start!), end: utf8(end!) }
      const there = pairs.filter(([key]) => start! <= key && key < end!)
      const { kvs, count } = readCounting(shard, rangeOp(range, { revision, limit }))
      const found = kvs.map(({ key, value }) => [fromUtf8(key), fromUtf8(value)])
      const expected = limit === 0 ? there : there.slice(0, limit)
      return count === there.length && JSON.stringify(found) === JSON.stringify(expected)
    }
    const wrong: number[] = []
    for (let round = 0; round < 24; round++) {
      for (let left = random.pick([1, 10, 300]); left > 0; left--) change(`${round}.${left}`)
      states.push({
        revision: shard.machine.revision,
        pairs: [...values].sort(([a], [b]) => (a < b ? -1 : 1)),
      })
      if (random.chance(0.4)) flush(shard)
      if (round % 10 === 9) {
        states.splice(0, states.length - 5)
        execute(shard, { kind: 'compact', revision: states[0]!.revision })
        purge(shard, 3)
      }
      for (const state of states.slice(-8)) if (!isRight(state)) wrong.push(state.revision)
    }
    t.same(wrong, [])
  })

import t from 'tap'
import { ALL_KEYS, compareBytes, fromUtf8, NO_LEASE, rangeOp, utf8 } from '@kvorum/model'
import type { KeyValue, PutOp, RangeOp } from '@kvorum/model'
import { createReader, overlaySnapshot, readRange, runStep } from '@kvorum/machine'
import { createRandom } from './random.js'
import { createShard, execute, flush, type Shard } from './shard.js'

const KEYS = 10_000
const PER_WRITE = 100

/** Many keys have the same value, or the same revision. */
function filled(): Shard {
  const random = createRandom(1)
  const shard = createShard()
  const putOf = (at: number): PutOp => ({
    kind: 'put',
    key: utf8(`k${at}`),
    value: utf8(random.pick(['a', 'b', 'c', `b${at}`])),
    lease: NO_LEASE,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  })
  for (let from = 0; from < KEYS; from += PER_WRITE) {
    const success = Array.from({ length: PER_WRITE }, (_, at) => putOf(from + at))
    execute(shard, { kind: 'write', op: { kind: 'txn', compares: [], success, failure: [] } })
  }
  flush(shard)
  return shard
}

function read({ machine, overlay, store }: Shard, op: RangeOp): { kvs: readonly KeyValue[]; pauses: number } {
  let pauses = 0
  const result = runStep(readRange(createReader(machine, overlaySnapshot(overlay)), op), need => {
    if (need.gets.length + need.scans.length === 0) pauses++
    return store.answer(need)
  })
  if (!result.ok) throw new Error(result.error.code)
  return { kvs: result.value.reply.kvs, pauses }
}

const keysOf = (kvs: readonly KeyValue[]): string => kvs.map(({ key }) => fromUtf8(key)).join()

t.test('a large range is sorted in steps, and equal ones stay in key order', async t => {
  const shard = filled()
  const all = read(shard, rangeOp(ALL_KEYS)).kvs
  const cases: [Partial<RangeOp>, KeyValue[]][] = [
    [{ target: 'value', order: 'ascend' }, all.toSorted((a, b) => compareBytes(a.value, b.value))],
    [{ target: 'mod', order: 'descend' }, all.toSorted((a, b) => b.mod - a.mod)],
    [{ target: 'mod', order: 'ascend', limit: 9_001 }, all.toSorted((a, b) => a.mod - b.mod).slice(0, 9_001)],
    [{ target: 'version', order: 'descend' }, [...all]],
  ]
  for (const [options, wanted] of cases) {
    const { kvs, pauses } = read(shard, rangeOp(ALL_KEYS, options))
    t.ok(keysOf(kvs) === keysOf(wanted), JSON.stringify(options))
    t.ok(pauses >= 4, `${pauses} pauses`)
  }
  t.equal(read(shard, rangeOp(ALL_KEYS, { target: 'mod', limit: 500 })).pauses, 0, 'a small one is not')
})

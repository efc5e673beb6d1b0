import t from 'tap'
import { ALL_KEYS, NO_LEASE, pointRange, rangeOp, utf8, type RangeOp } from '@kvorum/model'
import { createReader, overlaySnapshot, readRange, readTxn, runStep } from '@kvorum/machine'
import { createShard, execute, flush, read, type Shard } from './shard.js'

const PLAIN = { kind: 'put', lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false } as const
const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`)

const put = (shard: Shard, key: string, value: string): unknown =>
  execute(shard, { kind: 'write', op: { ...PLAIN, key: utf8(key), value: utf8(value) } })
const get = (key: string, revision = 0): RangeOp => rangeOp(pointRange(utf8(key)), { revision })

function stored(valueBytes: number): Shard {
  const shard = createShard()
  for (const key of KEYS) put(shard, key, key.padEnd(valueBytes))
  flush(shard)
  return shard
}

function readAll(
  { machine, overlay, store }: Shard,
  success: RangeOp[],
): { responses: unknown; fetches: number[] } {
  const fetches: number[] = []
  const step = readTxn(createReader(machine, overlaySnapshot(overlay)), {
    kind: 'txn',
    compares: [],
    success,
    failure: [],
  })
  const result = runStep(step, need => (fetches.push(need.gets.length), store.answer(need)))
  return { responses: result.ok && result.value.reply.responses, fetches }
}

t.test('a transaction fetches small values in batches, and large ones one by one', async t => {
  const gets = KEYS.map(key => get(key))
  t.same(readAll(stored(10), gets).fetches, [4, 16, 16, 4])
  t.same(readAll(stored(100_000), gets.slice(0, 7)).fetches, [4, 1, 1, 1])
})

t.test('each operation gets what it would get alone', async t => {
  const shard = stored(10)
  put(shard, 'k2', 'replaced in the store')
  flush(shard)
  put(shard, 'k1', 'replaced in memory')
  const ops = [
    get('k2', 10),
    get('missing'),
    rangeOp(ALL_KEYS),
    ...[...KEYS, 'k39', 'k0'].map(key => get(key)),
    get('k1', 10),
  ]
  const alone = ops.map(op => read(shard, reader => readRange(reader, op)))
  t.strictSame(
    readAll(shard, ops).responses,
    alone.map(result => result.ok && result.value.reply),
  )
})

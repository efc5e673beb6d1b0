import { setImmediate as nextRound } from 'node:timers/promises'
import { ClassicLevel } from 'classic-level'
import { compress } from 'snappyjs'
import type { StoreNeed, StoreWrite } from '@kvorum/model'
import { LevelEngine, MemoryEngine } from '@kvorum/storage'
import t from 'tap'
import { BufferedKeys } from '#src/level/bufferedKeys.js'
import { hashOfKey } from '#src/level/keyFilter.js'
import { OpenTable } from '#src/level/openTable.js'
import { ReadAhead } from '#src/level/readAhead.js'
import { SortedKeys } from '#src/level/sortedKeys.js'
import { beginBlock, UNPACKED, unpackTo } from '#src/level/unpacker.js'
import { churn, noise, rowKey, textOf } from './churn.js'
import { chance, pick } from './rig.js'

const NO_SYNC = { sync: false }
const KEYS = 700
const ALL: StoreNeed = { gets: Array.from({ length: KEYS }, (_, row) => rowKey(row)), scans: [] }

for (const looks of [1, 0.05])
  t.test(
    `gets see one moment through merges and restarts; the manifest is read with chance ${looks}`,
    async t => {
      const random = chance(7)
      const location = t.testdir()
      let now = 0
      const options = { writeBufferBytes: 64 * 1024, clock: () => now }
      const model = new MemoryEngine()
      let level = await LevelEngine.open(location, options)
      const wrong: number[] = []
      for (let round = 1; round <= 70; round++) {
        if (random() < looks) now += 1_000
        const writes = churn(random, KEYS, pick(random, 200))
        const before = textOf(await model.fetch(ALL))
        await model.batch(writes, NO_SYNC)
        const after = textOf(await model.fetch(ALL))
        const [early, written] = [level.fetch(ALL), level.batch(writes, NO_SYNC)]
        await level.fetch({ gets: [Buffer.of()], scans: [] })
        const meanwhile = textOf(await level.fetch(ALL))
        await written
        const few = { gets: writes.slice(0, 8).flatMap(({ key }, at) => [key, rowKey(at)]), scans: [] }
        if (textOf(await early) !== before || ![before, after].includes(meanwhile)) wrong.push(round)
        if (textOf(level.fetchNow(few)!) !== textOf(model.fetchNow(few)!)) wrong.push(round)
        if (round % 30 === 0) level = await level.close().then(() => LevelEngine.open(location, options))
      }
      t.same(wrong, [])
      await level.close()
    },
  )

t.test('LevelDB is asked only for keys that were just written, and for large values', async t => {
  const location = t.testdir()
  const [packed, plain, fresh] = [Buffer.from('C!'), Buffer.from('C!!'), rowKey(5)]
  const large: StoreWrite[] = [
    { key: packed, value: Buffer.alloc(100_000) },
    { key: plain, value: noise('large', 100_000) },
  ]
  const model = new MemoryEngine()
  let level = await LevelEngine.open(location)
  for (const engine of [level, model])
    await engine.batch([...churn(chance(1), KEYS, 2_000), ...large], NO_SYNC)
  await level.close()
  level = await LevelEngine.open(location)
  for (const engine of [level, model]) await engine.batch([{ key: fresh, value: fresh }], NO_SYNC)
  const prototype = ClassicLevel.prototype as unknown as { _getMany: (keys: Uint8Array[]) => unknown }
  const calls = t.capture(prototype, '_getMany', prototype._getMany)
  const need = { gets: [...ALL.gets, packed, plain], scans: [] }
  t.equal(textOf(await level.fetch(need)), textOf(await model.fetch(need)))
  t.same(
    calls().flatMap(({ args }) => args[0]),
    [fresh, packed, plain],
  )
  await level.close()
})

/** A store with all its rows in tables. `disk.ms` is how long each get seems to take. */
async function onSlowDisk(location: string, disk: { ms: number }): Promise<[LevelEngine, MemoryEngine]> {
  const model = new MemoryEngine()
  const first = await LevelEngine.open(location)
  for (const engine of [first, model]) await engine.batch(churn(chance(1), KEYS, 2_000), NO_SYNC)
  await first.close()
  let now = 0
  return [await LevelEngine.open(location, { readsAhead: true, clock: () => (now += disk.ms) }), model]
}

const FEW: StoreNeed = { gets: ALL.gets.slice(0, 3), scans: [] }

t.test('gets leave a slow disk to the thread pool, until it is quick again', async t => {
  const disk = { ms: 0.01 }
  const [level, model] = await onSlowDisk(t.testdir(), disk)
  const expected = textOf(await model.fetch(ALL))
  const reads = t.capture(OpenTable.prototype, 'readAhead', OpenTable.prototype['readAhead'])
  t.equal(textOf(await level.fetch(ALL)), expected)
  t.equal(reads().length, 0)
  disk.ms = 1
  t.equal(textOf(await level.fetch(ALL)), expected)
  const stored = (await model.fetch(ALL)).values.filter(value => value !== null).length
  t.ok(reads().length > 0.9 * stored, 'already within the first slice')
  t.equal(level.fetchNow(FEW), null)
  t.equal(textOf(await level.fetch(FEW)), textOf(await model.fetch(FEW)))
  t.not(level.fetchNow({ gets: [Buffer.from('G')], scans: [] }), null, 'other rows are not affected')
  disk.ms = 0.01
  for (let round = 0; round < 12; round++) t.equal(textOf(await level.fetch(ALL)), expected)
  t.equal(textOf(level.fetchNow(FEW)!), textOf(await model.fetch(FEW)))
  await level.close()
})

t.test('a get that waits for the disk sees the moment of its call, and closing waits for it', async t => {
  const [level, model] = await onSlowDisk(t.testdir(), { ms: 1 })
  const expected = textOf(await model.fetch(ALL))
  await level.fetch(ALL)
  const fetched = level.fetch(ALL)
  await level.batch(churn(chance(2), KEYS, 2_000), NO_SYNC)
  await level.close()
  t.equal(textOf(await fetched), expected)
})

for (const [poolSize, most] of [
  ['16', 8],
  ['128', 8],
  [undefined, 2],
  ['1', 1],
  ['', 1],
] as const)
  t.test(
    `UV_THREADPOOL_SIZE=${poolSize}: ${most} reads at a time, and one that fails holds up no others`,
    async t => {
      const ahead = new ReadAhead(poolSize)
      const reads = { now: 0, most: 0, ended: 0 }
      const fail = async (): Promise<void> => {
        reads.most = Math.max(reads.most, ++reads.now)
        await nextRound()
        reads.now--
        reads.ended++
        throw new Error('EIO')
      }
      const fetch = (): Promise<void> => ahead.run(Array.from({ length: 25 }, () => fail))
      for (let round = 0; round < 2; round++) await Promise.all([fetch(), fetch()])
      t.same(reads, { now: 0, most, ended: 100 })
    },
  )

t.test('a single get does not wait for all reads of a large fetch', async t => {
  const ahead = new ReadAhead('16')
  let begun = 0
  const read = (): Promise<void> => nextRound(void begun++)
  const large = ahead.run(Array.from({ length: 256 }, () => read))
  await ahead.run([read])
  t.ok(begun < 32)
  await large
  t.equal(begun, 257)
})

t.test('a block is unpacked rightly in steps of any size', async t => {
  const random = chance(3)
  const wrong: number[] = []
  for (let round = 0; round < 200; round++) {
    const values = churn(random, 1, 8).map(({ value }) => value ?? noise(`${random()}`, 700))
    const block = Buffer.concat(Array.from({ length: pick(random, 80) }, () => values[pick(random, 8)]!))
    beginBlock(Buffer.concat([compress(block), Buffer.of(1)]))
    for (let end = 0; end < block.length;) {
      end = Math.min(block.length, end + 1 + pick(random, 900))
      unpackTo(end)
      if (!block.subarray(0, end).equals(UNPACKED.subarray(0, end))) wrong.push(round)
    }
  }
  t.same(wrong, [])
})

t.test('repeats of every short distance, and literals of every length, are unpacked', async t => {
  const repeats = Array.from({ length: 40 }, (_, at) => Buffer.alloc(300, noise('period', at + 1)))
  const literals = [1, 15, 16, 17, 60, 61, 256, 257, 511, 512, 513, 60_000].map(bytes => noise('text', bytes))
  const wrong = [...repeats, ...literals].filter(block => {
    beginBlock(Buffer.concat([compress(block), Buffer.of(1)]))
    unpackTo(block.length)
    return !block.equals(UNPACKED.subarray(0, block.length))
  })
  t.same(wrong, [])
})

t.test('sorted keys are found as a plain search finds them', async t => {
  const random = chance(11)
  const PIECES = ['\0', '\xff', 'a', 'b', 'shared/by/many/']
  const someKey = (): string =>
    Array.from({ length: pick(random, 9) }, () => PIECES[pick(random, 5)]).join('')
  const wrong: string[] = []
  for (let round = 0; round < 300; round++) {
    const prefix = someKey()
    const keys = Array.from({ length: pick(random, 40) }, () => prefix + someKey()).sort()
    const sorted = new SortedKeys(keys)
    const wanted = [
      ...keys.flatMap(key => [key, `${key}\0`, key.slice(0, -1)]),
      someKey(),
      prefix + someKey(),
    ]
    wrong.push(...wanted.filter(key => sorted.firstFrom(key) !== keys.filter(other => other < key).length))
  }
  t.same(wrong, [])
})

t.test('keys count as buffered until their own log is in the tables, and few others do', async t => {
  const buffered = new BufferedKeys()
  const hashes = Array.from({ length: 200_000 }, (_, row) => hashOfKey(rowKey(row)))
  const [written, others] = [hashes.slice(0, 100_000), hashes.slice(100_000)]
  const count = (among: number[]): number => among.filter(hash => buffered.mayHave(hash)).length
  buffered.written(3)
  for (const hash of written) buffered.add(hash)
  buffered.forgetBefore(5)
  t.equal(count(written), written.length, 'while the batch is under way')
  for (const log of [5, 7]) buffered.written(log)
  buffered.forgetBefore(5)
  t.equal(count(written), written.length)
  t.ok(count(others) < 100)
  buffered.forgetBefore(7)
  t.equal(count(written), 0)
})

import { linkSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import { EMPTY, type StoreNeed, type StoreWrite } from '@kvorum/model'
import { LevelEngine, MemoryEngine, type LevelOptions, type ViewId } from '@kvorum/storage'
import t from 'tap'
import { logNumbers, logPath } from '#src/level/files.js'
import { splitKeys } from '#src/level/splitKeys.js'
import { Sweeper, type Stretch, type Sweep, type SweptStore } from '#src/level/sweeper.js'
import { churn, noise, rowKey, textOf } from './churn.js'
import { chance, pick } from './rig.js'

const NO_SYNC = { sync: false }
const PAGE = { reverse: false, values: true, rowsMax: 1_000, bytesMax: 1e9 }
const scanOf = (gte: string, lt: string): StoreNeed => ({
  gets: [],
  scans: [{ ...PAGE, gte: Buffer.from(gte), lt: Buffer.from(lt) }],
})

const rowsOf = (prefix: string, count: number, bytes: number | null): StoreWrite[] =>
  Array.from({ length: count }, (_, at) => ({
    key: Buffer.from(`${prefix}${at}`),
    value: bytes === null ? null : noise(`${at}`, bytes),
  }))

/** A store in which every scan seems slow, and every pause is over after `scan`. */
async function open(location: string, options: Partial<LevelOptions> = {}) {
  const sweeps: Sweep[] = []
  let now = 0
  const engine = await LevelEngine.open(location, {
    clock: () => (now += 5),
    swept: sweep => sweeps.push(sweep),
    ...options,
  })
  const endPause = (): void => void (now += 1e6)
  const scan = async (gte: string, lt: string): Promise<void> => {
    endPause()
    await engine.fetch(scanOf(gte, lt))
    await engine.swept
  }
  const bytes = (): Promise<number> => engine.approximateBytes({ start: EMPTY, end: null })
  return { engine, sweeps, scan, endPause, bytes }
}

for (const isRestarted of [false, true])
  t.test(`deleted rows behind a slow scan are removed${isRestarted ? ' after a restart' : ''}`, async t => {
    const location = t.testdir()
    let store = await open(location)
    await store.engine.batch(
      [...rowsOf('a', 3, 10), ...rowsOf('b', 20_000, 100), ...rowsOf('c', 100, 10)],
      NO_SYNC,
    )
    await store.engine.batch(rowsOf('b', 20_000, null), NO_SYNC)
    if (isRestarted) store = await store.engine.close().then(() => open(location))
    // The first table of a store needs a second sweep.
    for (let scans = 0; scans < 2; scans++) await store.scan('a', 'b')
    t.ok(store.sweeps.length > 0)
    t.ok((await store.bytes()) < 10_000, 'their values took 2 MB')
    const count = store.sweeps.length
    await store.scan('a', 'b')
    t.equal(store.sweeps.length, count, 'and that is the end of it')
    t.equal((await store.engine.fetch(scanOf('a', 'z'))).pages[0]!.rows.length, 103)
    await store.engine.close()
  })

t.test('a slow scan of live rows rewrites nothing, whatever is deleted elsewhere', async t => {
  const { engine, scan, sweeps } = await open(t.testdir(), { writeBufferBytes: 256 * 1024 })
  for (const prefix of 'abcdefgh') await engine.batch(rowsOf(prefix, 20, 50_000), NO_SYNC)
  await engine.batch(rowsOf('A', 20_000, null), NO_SYNC)
  for (const prefix of 'abcdefgh') await scan(prefix, 'z')
  t.same(sweeps, [])
  await engine.close()
})

t.test('a large value before the place is not taken for deleted rows', async t => {
  const location = t.testdir()
  const first = await open(location)
  await first.engine.batch([...rowsOf('a', 1, 1_000_000), ...rowsOf('m', 100, 10)], NO_SYNC)
  await first.engine.close()
  const { engine, scan, sweeps } = await open(location)
  await scan('a', 'b')
  t.same(sweeps, [])
  await engine.close()
})

t.test('deleted rows are removed from a lowest table that begins behind the start of the scan', async t => {
  const { engine, scan, bytes } = await open(t.testdir(), { writeBufferBytes: 256 * 1024 })
  await engine.batch(
    [...rowsOf('b', 5_000, 100), ...rowsOf('b', 5_000, null), ...rowsOf('c', 100, 10)],
    NO_SYNC,
  )
  // Each fills a write buffer, and the last waits until the first two buffers are tables.
  for (let nth = 0; nth < 3; nth++)
    await engine.batch([{ key: Buffer.from('x'), value: Buffer.alloc(300_000) }], NO_SYNC)
  await scan('a', 'b')
  t.ok((await bytes()) < 100_000, 'their values took 500 kB')
  await engine.close()
})

t.test('a store that is only inspected is never swept', async t => {
  const location = t.testdir()
  const { engine, scan } = await open(location, { swept: null })
  await engine.batch(rowsOf('b', 20_000, null), NO_SYNC)
  const logs = await logNumbers(location)
  await scan('a', 'b')
  t.same(await logNumbers(location), logs)
  await engine.close()
})

t.test('reads and views stay right while sweeps and batches overlap', async t => {
  const random = chance(3)
  const location = t.testdir()
  const { engine, sweeps, endPause } = await open(location)
  const model = new MemoryEngine()
  const views: [ViewId, ViewId][] = []
  const write = (writes: StoreWrite[]): Promise<unknown> =>
    Promise.all([engine.batch(writes, NO_SYNC), model.batch(writes, NO_SYNC)])
  const isRight = async ([ours, models]: readonly ViewId[]): Promise<boolean> => {
    const need = { ...scanOf('A', 'D'), gets: Array.from({ length: 100 }, () => rowKey(pick(random, 500))) }
    return textOf(await engine.fetch(need, ours)) === textOf(await model.fetch(need, models))
  }
  const deletes = rowsOf('B', 12_000, null)
  let wrong = 0
  while (sweeps.length < 10) {
    await write(deletes)
    endPause()
    for (let round = 0; round < 8; round++) {
      if (random() < 0.3) views.push([engine.openView(), model.openView()])
      if (views.length > 3) engine.closeView(views.splice(pick(random, views.length), 1)[0]![0])
      await write(churn(random, 500, 100))
      for (const view of [[], ...views]) if (!(await isRight(view))) wrong++
    }
  }
  t.equal(wrong, 0)
  await engine.close()
})

t.test('an open view does not make a sweep divide the versions of a key between tables', async t => {
  const location = t.testdir()
  const { engine, scan, sweeps } = await open(location)
  const key = Buffer.from('hot')
  engine.openView()
  for (let nth = 0; nth < 8; nth++) {
    await engine.batch([{ key, value: noise(`${nth}`, 1_500_000) }, ...rowsOf('b', 12_000, null)], NO_SYNC)
    await scan('a', 'b')
  }
  await engine.close()
  t.ok(sweeps.length >= 8)
  t.same(await splitKeys(location), [])
})

t.test('a sweep never leaves an empty log, which a start would take for lost batches', async t => {
  const directory = t.testdir()
  const [location, kept] = [join(directory, 'store'), join(directory, 'kept')]
  const { engine, scan, sweeps } = await open(location)
  await engine.batch([...rowsOf('b', 20_000, 100), ...rowsOf('b', 20_000, null)], NO_SYNC)
  await scan('a', 'b')
  linkSync(logPath(location, (await logNumbers(location)).at(-1)!), kept)
  t.equal(statSync(kept).size, 0)
  await scan('a', 'b')
  t.equal(sweeps.length, 2)
  t.ok(statSync(kept).size > 0)
  await engine.close()
})

t.test('during a merge, batches go on until the write buffer is full', async t => {
  const location = t.testdir()
  const { engine, scan } = await open(location, { writeBufferBytes: 4 * 1024 * 1024 })
  await engine.batch(rowsOf('b', 12_000, null), NO_SYNC)
  const level = ClassicLevel.prototype as unknown as { compactRange(...keys: unknown[]): Promise<void> }
  const merge = Reflect.get(level, 'compactRange')
  const ending = new Promise<() => void>(merged =>
    t.capture(level, 'compactRange', function (this: unknown, ...keys: unknown[]) {
      return merge.apply(this, keys).then(() => new Promise<void>(merged))
    }),
  )
  const swept = scan('a', 'b')
  const end = await ending
  const logs = await logNumbers(location)
  await engine.batch(rowsOf('c', 5, 1_000_000), { sync: true })
  const waiting = engine.batch(rowsOf('d', 1, 1), NO_SYNC)
  for (let reads = 0; reads < 50; reads++) await engine.fetch(scanOf('d', 'e'))
  t.same(await logNumbers(location), logs)
  end()
  await Promise.all([waiting, swept])
  t.notSame(await logNumbers(location), logs)
  await engine.close()
})

/** A sweeper of a store that has 100 tables of deleted rows, and needs a second for a merge. */
function withFakeStore(
  location: string,
  onMerge: (sweeper: Sweeper) => void = () => undefined,
  freedByMerge = 1e6,
) {
  const merged: Stretch[] = []
  const time = { now: 0 }
  const store: SweptStore = {
    location,
    readPage: async () => ({ rows: [], more: false }),
    bytesOnDisk: async () => 200e6 - freedByMerge * merged.length,
    bufferedDeletes: () => 0,
    tableStarts: () => Array.from({ length: 100 }, (_, at) => Buffer.of(0x62, at + 1)),
    merge: async stretch => {
      merged.push(stretch)
      time.now += 1_000
      onMerge(sweeper)
    },
  }
  const sweeper: Sweeper = new Sweeper(
    store,
    () => time.now,
    () => undefined,
  )
  const scanned = (ms: number): Promise<void> => {
    sweeper.scanned(scanOf('a', 'b').scans, [{ rows: [], more: false }], time.now - ms)
    return sweeper.idle
  }
  return { merged, time, scanned }
}

t.test('a long stretch is swept in parts, and then three times as long is left to other work', async t => {
  const { merged, time, scanned } = withFakeStore(t.testdir())
  await scanned(1)
  t.equal(merged.length, 0, 'a quick scan starts nothing')
  await scanned(50)
  t.same(
    merged.map(({ from }) => [...from]),
    [[0x61], [0x62, 32], [0x62, 64], [0x62, 96]],
  )
  time.now += 11_999
  await scanned(50)
  t.equal(merged.length, 4)
  time.now += 1
  await scanned(50)
  t.equal(merged.length, 8)
})

t.test('a sweep that freed nothing is not repeated for a minute', async t => {
  const { merged, time, scanned } = withFakeStore(t.testdir(), undefined, 0)
  await scanned(50)
  time.now += 59_999
  await scanned(50)
  t.equal(merged.length, 4)
  time.now += 1
  await scanned(50)
  t.equal(merged.length, 8)
})

t.test('closing waits for one part only', async t => {
  const { merged, scanned } = withFakeStore(t.testdir(), sweeper => void sweeper.stop())
  await scanned(50)
  t.equal(merged.length, 1)
})

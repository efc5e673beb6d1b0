import { LIMITS, successor, type StorePage, type StoreScan, type StoreWrite } from '@kvorum/model'
import { LevelEngine, MemoryEngine, type Engine, type ViewId } from '@kvorum/storage'
import t from 'tap'
import { SharedPages } from '#src/level/sharedPages.js'
import { chance, pick } from './rig.js'

const ROWS = 600
const NO_SYNC = { sync: false }
const rowKey = (number: number): Buffer => Buffer.from(`H${String(number).padStart(4, '0')}`)
const scanOf = (first: number, end: number, rowsMax = 100): StoreScan => ({
  gte: rowKey(first),
  lt: rowKey(end),
  reverse: false,
  values: true,
  rowsMax,
  bytesMax: 1e9,
  shared: true,
})

/** With a row of the next table behind them. */
const rowsWith = (value: string): StoreWrite[] =>
  [...Array.from({ length: ROWS }, (_, number) => rowKey(number)), Buffer.from('P')].map(key => ({
    key,
    value: Buffer.from(value),
  }))

async function readAll(scan: StoreScan, pageOf: (scan: StoreScan) => Promise<StorePage>): Promise<string[]> {
  const found: string[] = []
  for (let gte = scan.gte; ;) {
    const { rows, more } = await pageOf({ ...scan, gte })
    if (rows.length > scan.rowsMax) throw new Error(`a page has ${rows.length} rows`)
    found.push(...rows.map(({ key, value }) => Buffer.concat([key, value]).toString()))
    if (!more) return found
    gte = successor(rows.at(-1)!.key)
  }
}

const pagesOf =
  (engine: Engine, view?: ViewId) =>
  async (scan: StoreScan): Promise<StorePage> =>
    (await engine.fetch({ gets: [], scans: [scan] }, view)).pages[0]!

function counted() {
  const model = new MemoryEngine()
  model.batchSync(rowsWith('v'), NO_SYNC)
  const shared = new SharedPages<string>()
  const store = { reads: 0, failsOnce: false }
  const readPage = (scan: StoreScan): Promise<StorePage> => {
    store.reads++
    if (!store.failsOnce) return pagesOf(model)(scan)
    store.failsOnce = false
    return Promise.reject(new Error('unreadable'))
  }
  return { shared, store, read: (scan: StoreScan) => shared.read('now', scan, readPage) }
}

t.test('readers of the same rows read each page once, wherever they begin and end', async t => {
  const { store, read } = counted()
  const together = await Promise.all([ROWS, 450, 10].map(end => readAll(scanOf(0, end), read)))
  const later = await readAll(scanOf(150, ROWS, 30), read)
  t.same(
    [...together, later].map(({ length }) => length),
    [ROWS, 450, 10, ROWS - 150],
  )
  t.equal(store.reads, ROWS / 100)
})

t.test('a page is read again after it has failed, was pushed out, or its moment has ended', async t => {
  const { shared, store, read } = counted()
  store.failsOnce = true
  await t.rejects(read(scanOf(0, 1)), /unreadable/)
  t.equal((await read(scanOf(0, 1))).rows.length, 1)
  await readAll(scanOf(100, 100 + LIMITS.sharedPagesMax, 1), read)
  store.reads = 0
  await read(scanOf(0, 1))
  shared.forget('now')
  await read(scanOf(0, 1))
  t.equal(store.reads, 2)
})

t.test('every reader of LevelDB gets exactly the rows of its own view', async t => {
  const random = chance(1)
  const [level, model] = [await LevelEngine.open(t.testdir()), new MemoryEngine()]
  const views: (readonly [ViewId, ViewId])[] = []
  for (const value of ['old', 'new', 'newest']) {
    const writes = rowsWith(value).map(row => (random() < 0.3 ? { ...row, value: null } : row))
    for (const engine of [level, model]) await engine.batch(writes, NO_SYNC)
    views.push([level.openView(), model.openView()])
  }
  const compare = async (): Promise<void> => {
    const [ours, theirs] = views[pick(random, views.length)]!
    const first = pick(random, 4) * 50 + pick(random, 2)
    const scan = scanOf(first, first + 1 + pick(random, ROWS), 1 + pick(random, 200))
    t.strictSame(await readAll(scan, pagesOf(level, ours)), await readAll(scan, pagesOf(model, theirs)))
  }
  for (let round = 0; round < 10; round++) await Promise.all(Array.from({ length: 10 }, compare))
  await level.close()
})

import { ClassicLevel } from 'classic-level'
import { successor, type StorePage, type StoreRow, type StoreScan, type StoreWrite } from '@kvorum/model'
import { LevelEngine, MemoryEngine, type Engine, type ViewId } from '@kvorum/storage'
import t from 'tap'
import { ScanCache } from '#src/level/scanCache.js'
import { churn, rowKey, textOf } from './churn.js'
import { chance, pick } from './rig.js'

const NO_SYNC = { sync: false }
const ALL: StoreScan = {
  gte: Buffer.from('C'),
  lt: Buffer.from('D'),
  reverse: false,
  values: true,
  rowsMax: 1e4,
  bytesMax: 1e9,
  cached: true,
}

const shown = (rows: readonly StoreRow[]): string => textOf({ values: [], pages: [{ rows, more: false }] })
const put = (key: string, value = 'v'): StoreWrite => ({ key: Buffer.from(key), value: Buffer.from(value) })
const prefix = (start: string): StoreScan => ({
  ...ALL,
  gte: Buffer.from(start),
  lt: Buffer.from(`${start}~`),
})

function randomScan(random: () => number, keys: number): StoreScan {
  const bound = (): Uint8Array =>
    random() < 0.5 ? rowKey(pick(random, keys)) : successor(rowKey(pick(random, keys)))
  const [gte, lt] =
    random() < 0.1 ? [ALL.gte, ALL.lt] : [bound(), bound()].sort((a, b) => Buffer.compare(a, b))
  const size = { rowsMax: 1 + pick(random, random() < 0.5 ? 5 : 300), bytesMax: random() < 0.2 ? 2_000 : 1e9 }
  return { ...ALL, ...size, gte: gte!, lt: lt!, reverse: random() < 0.3, values: random() < 0.7 }
}

/** A cached page is the whole page, or its beginning. */
function agrees({ rows, more }: StorePage, whole: StorePage): boolean {
  if (!more) return !whole.more && shown(rows) === shown(whole.rows)
  return rows.length > 0 && shown(rows) === shown(whole.rows.slice(0, rows.length))
}

/** A cache over a model of the store. */
function cachedModel(bytesMax: number) {
  const cache = new ScanCache(bytesMax)
  const model = new MemoryEngine()
  const pageOf = (scan: StoreScan, view?: ViewId): StorePage =>
    model.fetchSync({ gets: [], scans: [scan] }, view).pages[0]!
  const write = (writes: readonly StoreWrite[], meanwhile = (): void => undefined): void => {
    for (const one of writes) {
      cache.add(one)
      meanwhile()
    }
    model.batchSync(writes, NO_SYNC)
    cache.batchEnded()
  }
  const fill = (scan: StoreScan): void => cache.keep(scan, pageOf(scan), cache.lastBatch)
  const read = (scan: StoreScan): StorePage | null => cache.read(scan, cache.lastBatch)
  return { cache, model, pageOf, write, fill, read }
}

t.test('readers of any moment get its rows, however reads, late pages and batches interleave', async t => {
  const hits = { present: 0, past: 0 }
  for (let seed = 1; seed <= 60; seed++) {
    const random = chance(seed)
    const [keys, bytesMax] = [seed % 2 === 0 ? 20 : 600, seed % 3 === 0 ? 40_000 : 1e9]
    const { cache, model, pageOf, write } = cachedModel(bytesMax)
    const views = [model.openView()]
    const late: (() => void)[] = []
    const read = (): void => {
      const batch = Math.max(0, cache.lastBatch - (random() < 0.6 ? 0 : pick(random, 4)))
      const scan = randomScan(random, keys)
      const [page, whole] = [cache.read(scan, batch), pageOf(scan, views[batch])]
      if (page === null) late.push(() => cache.keep(scan, whole, batch))
      else if (agrees(page, whole)) hits[batch === cache.lastBatch ? 'present' : 'past']++
      else t.fail(`seed ${seed}, batch ${batch}`)
      for (const { key, value } of page?.rows ?? []) for (const bytes of [key, value]) bytes.fill(0)
      if (random() < 0.7) late.splice(pick(random, late.length), 1)[0]?.()
    }
    for (let round = 0; round < 30; round++) {
      write(
        churn(random, keys, round % 10 === 0 ? keys : pick(random, 5)),
        round % 10 === 0 ? undefined : read,
      )
      views.push(model.openView())
      if (cache.memoryBytes > bytesMax) t.fail(`seed ${seed}: ${cache.memoryBytes} bytes`)
      for (let reads = pick(random, 20); reads > 0; reads--) read()
    }
  }
  t.ok(hits.present > 3_000 && hits.past > 300, JSON.stringify(hits))
})

t.test('a range that is read often outlasts a scan of everything', async t => {
  const { write, fill, read } = cachedModel(200_000)
  const names = Array.from({ length: 500 }, (_, at) => `C${1_000 + at}`)
  write([put('Chot'), ...names.map(name => put(name, 'v'.repeat(10_000)))])
  fill(prefix('Chot'))
  const kept = names.every(name => {
    fill(prefix(name))
    return read(prefix('Chot')) !== null
  })
  t.ok(kept)
  t.equal(read(prefix(names[0]!)), null)
})

t.test('an older reader does not get a newer neighbour joined to its range', async t => {
  const { cache, write, fill } = cachedModel(1e9)
  write([put('Ca', 'v'.repeat(40_000)), put('Cb', 'v'.repeat(40_000))])
  fill(ALL)
  write([put('Ca'), put('Cb')])
  const batch = cache.lastBatch
  write([put('Cb', 'newer')])
  cache.read(prefix('Cb'), cache.lastBatch)
  t.same(cache.read(ALL, batch), { rows: [put('Ca')], more: true })
})

t.test('a range that is only written is dropped', async t => {
  const { cache, write, fill } = cachedModel(1e9)
  fill(ALL)
  for (let batch = 0; batch < 1_000; batch++) write([put('Ck')])
  t.equal(cache.memoryBytes, 0)
})

t.test('a queue leaves nothing behind', async t => {
  const { cache, write, fill, read } = cachedModel(1e9)
  const job = (number: number): StoreWrite => put(`C${100_000 + number}`)
  fill(ALL)
  for (let first = 0; first < 20_000; first += 50) {
    write(
      Array.from({ length: 50 }, (_, at) => [
        job(first + at),
        { ...job(first + at - 300), value: null },
      ]).flat(),
    )
    read(ALL)
  }
  t.equal(read(ALL)?.rows.length, 300)
  t.ok(cache.memoryBytes < 20_000, `${cache.memoryBytes} bytes`)
})

t.test('the number of ranges is bounded, however small they are', async t => {
  const { fill, read } = cachedModel(1e9)
  const scans = Array.from({ length: 6_000 }, (_, at) => prefix(`C${10_000 + at}`))
  scans.forEach(fill)
  const kept = scans.filter(scan => read(scan) !== null).length
  t.ok(kept > 3_000 && kept <= 4_096, `${kept} are kept`)
})

const manyPuts = (count: number, bytes: number): StoreWrite[] =>
  Array.from({ length: count }, (_, at) => put(`C${10_000 + at}`, 'v'.repeat(bytes)))

t.test('a value that is kept does not keep its whole range alive', async t => {
  const { write, fill, read } = cachedModel(1e9)
  // The pool is larger in Node.js 26, and has a few bytes more than it says.
  const poolBytes = Buffer.allocUnsafe(1).buffer.byteLength
  write(manyPuts(128, 490))
  fill(ALL)
  t.ok(read(ALL)!.rows.every(({ value }) => value.buffer.byteLength <= poolBytes))
})

t.test('much copying is done in slices', async t => {
  const { cache, write, fill, read } = cachedModel(1e9)
  const puts = manyPuts(1_000, 4_000)
  write(puts)
  fill(ALL)
  let hasPaused = false
  setImmediate(() => (hasPaused = true))
  await cache.readAll([ALL, ALL], cache.lastBatch)
  t.ok(hasPaused, 'between the scans of a fetch')
  write(puts.filter((_, at) => at % 8 === 0))
  const { rows, more } = read({ ...ALL, values: false })!
  t.ok(more && rows.length < 500, 'and a count merges the changes of only some ranges per page')
})

t.test('scans that did not ask for it, or that leave the current versions, are not cached', async t => {
  const { fill, read } = cachedModel(1e9)
  fill(ALL)
  for (const scan of [{ ...ALL, cached: false }, prefix('P'), { ...ALL, lt: Buffer.from('Z') }]) {
    fill(scan)
    t.equal(read(scan), null)
  }
})

t.test('nothing is left after a failed batch', async t => {
  const { cache, fill, read } = cachedModel(1e9)
  fill(ALL)
  cache.add(put('Ck'))
  cache.batchFailed()
  t.equal(read(ALL), null)
})

const fetchPage = async (engine: Engine, scan: StoreScan, view?: ViewId): Promise<StorePage> =>
  (await engine.fetch({ gets: [], scans: [scan] }, view)).pages[0]!

t.test('the engine scans a range once, also if it changes', async t => {
  const engine = await LevelEngine.open(t.testdir())
  const iterators = t.capture(
    ClassicLevel.prototype,
    'iterator',
    Reflect.get(ClassicLevel.prototype, 'iterator'),
  )
  for (let count = 1; count <= 5; count++) {
    await engine.batch([put(`C${count}`)], NO_SYNC)
    t.equal((await fetchPage(engine, ALL)).rows.length, count)
  }
  t.equal(iterators().length, 1)
  await engine.close()
})

t.test('a view that opens while a batch is ending sees the same in the cache and in LevelDB', async t => {
  const engine = await LevelEngine.open(t.testdir())
  await fetchPage(engine, ALL)
  const written = engine.batch([put('Ck')], NO_SYNC)
  // Waits without the event loop, so that LevelDB has the batch and the engine does not know yet.
  while (engine.fetchNow({ gets: [Buffer.from('Ck')], scans: [] })!.values[0] === null)
    await Promise.resolve()
  const view = engine.openView()
  t.same(await fetchPage(engine, ALL, view), await fetchPage(engine, { ...ALL, cached: false }, view))
  await written
  await engine.close()
})

t.test('the engine agrees with its model while write buffers become tables', async t => {
  const random = chance(5)
  const engine = await LevelEngine.open(t.testdir(), { writeBufferBytes: 64 * 1024 })
  const model = new MemoryEngine()
  const views: [ViewId, ViewId][] = []
  let wrong = 0
  const check = async ([ours, models]: readonly ViewId[]): Promise<void> => {
    const scan = randomScan(random, 400)
    const [page, whole] = await Promise.all([fetchPage(engine, scan, ours), fetchPage(model, scan, models)])
    if (!agrees(page, whole)) wrong++
  }
  for (let round = 0; round < 300; round++) {
    views.push([engine.openView(), model.openView()])
    if (views.length > 3) engine.closeView(views.splice(pick(random, views.length), 1)[0]![0])
    await check([])
    const writes = churn(random, 400, pick(random, random() < 0.1 ? 700 : 6))
    await Promise.all([
      check([]),
      engine.batch(writes, NO_SYNC),
      model.batch(writes, NO_SYNC),
      ...views.map(check),
    ])
  }
  t.equal(wrong, 0)
  await engine.close()
})

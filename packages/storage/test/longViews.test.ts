import { ClassicLevel } from 'classic-level'
import { EMPTY, type StoreNeed, type StoreScan, type StoreWrite } from '@kvorum/model'
import { LevelEngine, MemoryEngine, type ViewId } from '@kvorum/storage'
import t from 'tap'
import { Gaps } from '#src/level/cursor.js'
import { logNumbers } from '#src/level/files.js'
import { listedTables } from '#src/level/manifest.js'
import { splitKeys } from '#src/level/splitKeys.js'
import { WriteBuffer } from '#src/level/writeBuffer.js'
import { churn, noise, rowKey, textOf } from './churn.js'
import { chance, pick } from './rig.js'

const NO_SYNC = { sync: false }
const SMALL = { writeBufferBytes: 128 * 1024 }
const KEYS = 500

const rawLevel = (location: string, writeBufferSize?: number): ClassicLevel<Uint8Array, Uint8Array> =>
  new ClassicLevel(location, { keyEncoding: 'view', valueEncoding: 'view', writeBufferSize })

function anyNeed(random: () => number): StoreNeed {
  const key = (): Buffer => rowKey(pick(random, KEYS))
  const scan = (): StoreScan => ({
    gte: random() < 0.2 ? EMPTY : key(),
    lt: random() < 0.2 ? Buffer.of(0xff) : key(),
    reverse: random() < 0.4,
    values: random() < 0.5,
    rowsMax: [1, 2, 16, 17, 1_000][pick(random, 5)]!,
    bytesMax: random() < 0.3 ? 2_000 : 1e9,
  })
  const scans = Array.from({ length: random() < 0.1 ? 40 : 3 }, scan)
  return { gets: Array.from({ length: pick(random, 150) }, key), scans }
}

t.test('views show their moments while all tables are merged, also to fetches under way', async t => {
  const random = chance(1)
  const [level, model] = [await LevelEngine.open(t.testdir(), SMALL), new MemoryEngine()]
  const views: [ViewId, ViewId][] = []
  let wrong = 0
  const compare = async ([ours, models]: [ViewId, ViewId]): Promise<void> => {
    const need = anyNeed(random)
    if (textOf(await level.fetch(need, ours)) !== textOf(await model.fetch(need, models))) wrong++
  }
  for (let round = 0; round < 80; round++) {
    if (random() < 0.4) views.push([level.openView(), model.openView()])
    const reads = views.map(compare)
    if (views.length > 3) level.closeView(views.splice(pick(random, views.length), 1)[0]![0])
    const writes = churn(random, KEYS, 150)
    await Promise.all([level.batch(writes, NO_SYNC), model.batch(writes, NO_SYNC), ...reads])
  }
  const last = views.map(compare)
  await level.close()
  await Promise.all(last)
  t.equal(wrong, 0)
})

const HOT = Buffer.from('hot')
/** A few of them fill a table. */
const version = (nth: number): Buffer => noise(`${nth}`, 700_000)
const hotValue = async (engine: LevelEngine, view?: ViewId): Promise<Uint8Array | null> =>
  (await engine.fetch({ gets: [HOT], scans: [] }, view)).values[0]!

t.test('an open view does not make LevelDB divide the versions of a key between tables', async t => {
  const location = t.testdir()
  const engine = await LevelEngine.open(location, SMALL)
  await engine.batch([{ key: HOT, value: version(0) }], NO_SYNC)
  const view = engine.openView()
  // Writes stop at twelve tables in the first level, so these are merged more than once.
  for (let nth = 1; nth <= 40; nth++) await engine.batch([{ key: HOT, value: version(nth) }], NO_SYNC)
  t.ok(version(0).equals((await hotValue(engine, view))!))
  t.ok(version(40).equals((await hotValue(engine))!))
  await engine.close()
  t.ok((await listedTables(location)).flat().filter(({ level }) => level > 0).length > 2)
  t.same(await splitKeys(location), [])
})

for (const last of ['put', 'delete'])
  t.test(`a key that an earlier release left divided is mended: its last write was a ${last}`, async t => {
    const location = t.testdir()
    const [first, behind] = [Buffer.from('a'), Buffer.from('x')]
    const db = rawLevel(location, 64 * 1024 * 1024)
    await db.open()
    db.snapshot()
    const flush = (): Promise<void> => db.compactRange(Buffer.from('y'), Buffer.from('z'))
    // These two tables sink to level 2, and the next to level 1. Four more start a merge, which divides the key.
    for (const key of [first, behind]) await db.put(key, EMPTY).then(flush)
    for (let nth = 1; nth <= 5; nth++) {
      for (const key of [first, behind]) await db.put(key, EMPTY)
      await (nth === 5 && last === 'delete' ? db.del(HOT) : db.put(HOT, version(nth)))
      await flush()
    }
    while ((await splitKeys(location)).length === 0) await flush()
    t.same(
      (await splitKeys(location)).map(key => Buffer.from(key)),
      [HOT],
    )
    await db.close()
    await (await LevelEngine.open(location)).close()
    await db.open()
    // Without the mending, this moves only the table with the newer versions down.
    await db.compactRange(first, first)
    const found = await db.get(HOT)
    t.ok(last === 'delete' ? found === undefined : version(5).equals(found!))
    await db.close()
  })

t.test('LevelDB never begins a new write buffer before it was said that it may', async t => {
  const bytesMax = 256 * 1024
  const location = t.testdir()
  const db = rawLevel(location, bytesMax)
  const buffer = new WriteBuffer(bytesMax)
  await db.open()
  let log = (await logNumbers(location)).at(-1)!
  // Rows just below 1 KiB waste the most.
  for (const bytes of [0, 100, 800, 990, 1_005, 1_030, 5_000]) {
    const write: StoreWrite = { key: HOT, value: Buffer.alloc(bytes) }
    const writes = Array.from({ length: Math.ceil(4_000 / (bytes + 30)) }, () => write)
    let wasSaid = false
    for (const before = log; log === before;) {
      wasSaid = buffer.mayBeFull
      for (const each of writes) buffer.add(each)
      await db.batch(writes.map(({ key, value }) => ({ type: 'put', key, value: value! })))
      log = (await logNumbers(location)).at(-1)!
      buffer.written(log)
    }
    t.ok(wasSaid && !buffer.mayBeFull, `values of ${bytes} bytes`)
  }
  await db.close()
})

t.test('a seek into a known gap goes to its end', async t => {
  const gaps = new Gaps()
  gaps.note(Buffer.from('c'), Promise.resolve(Buffer.from('f')))
  await gaps.noting
  t.equal(['b', 'c', 'e', 'f', 'g'].map(key => gaps.skip(Buffer.from(key))).join(''), 'bfffg')
})

import { closeSync, existsSync, openSync, readdirSync, readFileSync, statSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { TABLES } from '@kvorum/machine'
import type { StoreNeed, StoreScan, StoreWrite } from '@kvorum/model'
import { findDamagedTable, isMarkedDamaged, LevelEngine, type LevelOptions } from '@kvorum/storage'
import t, { type Test } from 'tap'
import { liveTables } from '#src/level/manifest.js'
import { noise } from './churn.js'

const ROWS = 600
const MINUTE = 60_000

/** Noise cannot be compressed, so LevelDB finds nothing wrong with changed bytes. */
const keyOf = (row: number): Buffer => Buffer.concat([Buffer.of(row >> 8, row), noise(`key ${row}`, 30)])
const valueOf = (row: number, version: number): Buffer => noise(`${row} ${version}`, 100)
const rowsOf = (version: number): StoreWrite[] =>
  Array.from({ length: ROWS }, (_, row) => ({ key: keyOf(row), value: valueOf(row, version) }))

const ALL: StoreScan = {
  gte: Buffer.of(),
  lt: Buffer.of(0xfe),
  reverse: false,
  values: true,
  rowsMax: 10_000,
  bytesMax: 1e9,
}

interface Store {
  readonly location: string
  /** It has the second version of every row; an older table has the first. */
  readonly newest: string
  open(options?: Partial<LevelOptions>): Promise<LevelEngine>
  wait(): void
}

async function storeWithTwoTables(t: Test, rows = rowsOf): Promise<Store> {
  const location = t.testdir()
  let now = 0
  const open: Store['open'] = options => LevelEngine.open(location, { clock: () => now, ...options })
  for (const writes of [rows(1), rows(2), []]) {
    const engine = await open()
    await engine.batch(writes, { sync: false })
    await engine.close()
  }
  const tables = readdirSync(location).filter(name => name.endsWith('.ldb'))
  return { location, newest: join(location, tables.sort().at(-1)!), open, wait: () => (now += MINUTE) }
}

/** In place, as a disk does. */
function flip(path: string, at: number, bits = 1): void {
  const file = openSync(path, 'r+')
  writeSync(file, Buffer.of(readFileSync(path)[at]! ^ bits), 0, 1, at)
  closeSync(file)
}

const hideRow = ({ newest }: Store, row: number): void =>
  flip(newest, readFileSync(newest).indexOf(keyOf(row).subarray(2)) + 20)

const get = (row: number): StoreNeed => ({ gets: [keyOf(row)], scans: [] })
const scan = (changes: Partial<StoreScan>): StoreNeed => ({ gets: [], scans: [{ ...ALL, ...changes }] })
const DAMAGE = { code: 'corrupt', message: /\.ldb: the block at byte \d+ does not match its checksum/ }

const READS: Record<string, (engine: LevelEngine) => unknown> = {
  'a get at once': engine => engine.fetchNow(get(300)),
  'a get': engine => engine.fetch(get(300)),
  'a get in a view': engine => engine.fetch(get(300), engine.openView()),
  'a whole range': engine => engine.fetch(scan({ values: false })),
  'a page': engine => engine.fetch(scan({ gte: keyOf(295), rowsMax: 10 })),
  'a page backwards': engine => engine.fetch(scan({ lt: keyOf(305), rowsMax: 10, reverse: true })),
}

for (const [name, read] of Object.entries(READS)) {
  t.test(`a key rots in an open store: ${name} does not bring the older row back`, async t => {
    const store = await storeWithTwoTables(t)
    const engine = await store.open()
    await read(engine)
    hideRow(store, 300)
    store.wait()
    await t.rejects(async () => read(engine), DAMAGE)
    t.ok(isMarkedDamaged(store.location), 'the next start will know')
    await t.rejects(engine.fetch(get(1)), DAMAGE, 'nothing more is read')
    await t.rejects(engine.batch(rowsOf(3), { sync: false }), DAMAGE, 'or written')
    await engine.close()
  })
}

t.test('a read verifies only the blocks near its keys', async t => {
  const store = await storeWithTwoTables(t)
  const engine = await store.open()
  hideRow(store, ROWS - 1)
  t.same(engine.fetchNow(get(1))!.values, [valueOf(1, 2)])
  t.equal((await engine.fetch(scan({ rowsMax: 10 }))).pages[0]!.rows.length, 10)
  await engine.close()
})

t.test('scans that share a read fail if a key rots between them', async t => {
  const store = await storeWithTwoTables(t)
  const engine = await store.open()
  const between = Array.from({ length: ROWS - 2 }, (_, row) => ({ key: keyOf(row + 1), value: null }))
  await engine.batch(between, { sync: false })
  hideRow(store, 300)
  store.wait()
  const scans = Array.from({ length: 32 }, (_, nth) => {
    const gte = keyOf(nth < 8 ? 0 : ROWS - 1)
    return { ...ALL, gte, lt: Buffer.concat([gte, Buffer.of(0)]), values: false }
  })
  await t.rejects(engine.fetch({ gets: [], scans }), DAMAGE)
  await engine.close()
})

t.test('wherever a table rots, no answer is wrong', async t => {
  const { size } = statSync((await storeWithTwoTables(t)).newest)
  const inData = Array.from({ length: 12 }, (_, i) => Math.floor((i * size) / 12))
  const inFilterAndIndexes = Array.from({ length: 24 }, (_, i) => size - 49 - i * 40)
  for (const at of [...inData, ...inFilterAndIndexes]) {
    await t.test(`byte ${at}`, async t => {
      const store = await storeWithTwoTables(t)
      const engine = await store.open()
      flip(store.newest, at, 0xff)
      store.wait()
      const wrong = (): number =>
        rowsOf(2).findIndex((_, row) => !valueOf(row, 2).equals(engine.fetchNow(get(row))!.values[0]!))
      t.throws(wrong, DAMAGE)
      await engine.close()
    })
  }
})

/** Writes other rows until LevelDB has merged that table. The last writes may already be refused. */
async function mergeNewest({ newest }: Store, engine: LevelEngine): Promise<void> {
  const others = rowsOf(3).filter((_, row) => row !== 300)
  while (existsSync(newest)) await engine.batch(others, { sync: false }).catch(() => undefined)
}

t.test('damage that LevelDB has copied into a new table is not served, nor forgotten', async t => {
  const store = await storeWithTwoTables(t)
  const engine = await store.open({ writeBufferBytes: 64 * 1024 })
  hideRow(store, 300)
  await mergeNewest(store, engine)
  store.wait()
  await t.rejects(engine.fetch(get(300)), DAMAGE)
  await engine.close()
  t.equal(await findDamagedTable(store.location), null, 'the checksums of the new tables are good')
  t.ok(isMarkedDamaged(store.location))
})

/** Gets of these do not go through LevelDB. */
const currentRows = (version: number): StoreWrite[] =>
  rowsOf(version).map(({ key, value }) => ({ key: Buffer.concat([Buffer.of(TABLES.current), key]), value }))

const ROTS: Record<string, (store: Store, engine: LevelEngine) => unknown> = {
  'its key': store => hideRow(store, 300),
  'the filter': ({ newest }) => flip(newest, statSync(newest).size - 800),
  'the index': ({ newest }) => flip(newest, statSync(newest).size - 60),
  'a table that is then merged': (store, engine) => {
    hideRow(store, 300)
    return mergeNewest(store, engine)
  },
}

for (const [where, rot] of Object.entries(ROTS))
  t.test(`a current row is not read after rot in ${where}`, async t => {
    const store = await storeWithTwoTables(t, currentRows)
    const engine = await store.open({ writeBufferBytes: 64 * 1024 })
    await rot(store, engine)
    store.wait()
    t.throws(() => engine.fetchNow({ gets: [currentRows(2)[300]!.key], scans: [] }), DAMAGE)
    t.ok(isMarkedDamaged(store.location))
    await engine.close()
  })

t.test('a table that only a long view still reads is guarded, too', async t => {
  const store = await storeWithTwoTables(t)
  const engine = await store.open({ writeBufferBytes: 64 * 1024 })
  const view = engine.openView()
  const isLive = async (): Promise<boolean> =>
    [...(await liveTables(store.location)).values()].some(({ name }) => store.newest.endsWith(name))
  while (await isLive()) await engine.batch(rowsOf(3), { sync: false })
  store.wait()
  t.same((await engine.fetch(get(300), view)).values, [valueOf(300, 2)])
  hideRow(store, 300)
  store.wait()
  await t.rejects(engine.fetch(get(300), view), DAMAGE)
  await engine.close()
})

t.test('such damage is also found if nobody reads before the store is closed', async t => {
  const store = await storeWithTwoTables(t)
  const engine = await store.open({ writeBufferBytes: 64 * 1024 })
  hideRow(store, 300)
  await mergeNewest(store, engine)
  await engine.close()
  t.ok(isMarkedDamaged(store.location))
})

t.test('and if LevelDB merges the table as soon as the store is opened', async t => {
  const store = await storeWithTwoTables(t)
  // Each opening makes a table of what was written before it. With the fourth, LevelDB begins to merge.
  await (await store.open()).close()
  hideRow(store, 300)
  const engine = await store.open().catch(() => null)
  if (engine !== null) await mergeNewest(store, engine)
  await engine?.close()
  t.ok(isMarkedDamaged(store.location))
})

t.test('tables that come and go raise no false alarm, and the last ones are guarded too', async t => {
  const store = await storeWithTwoTables(t)
  const engine = await store.open({ writeBufferBytes: 64 * 1024 })
  const manifest = join(store.location, readFileSync(join(store.location, 'CURRENT'), 'utf8').trim())
  const big = (row: number): Buffer => Buffer.concat([keyOf(row), noise(`${row}`, 1_000)])
  const wrong: number[] = []
  // Long keys, so that the manifest soon has several blocks, and records that lie across them.
  for (let version = 3; statSync(manifest).size < 100_000; version++) {
    const writes = [0, ROWS - 1].map(row => ({ key: big(row), value: valueOf(row, version) }))
    await engine.batch([...rowsOf(version).slice(1), ...writes], { sync: false })
    store.wait()
    const { values } = await engine.fetch({ gets: [keyOf(7)], scans: [ALL] })
    if (!valueOf(7, version).equals(values[0]!)) wrong.push(version)
  }
  t.same(wrong, [])
  t.notOk(isMarkedDamaged(store.location))
  t.notOk(existsSync(store.newest))
  const readAfterRot = async (): Promise<void> => {
    // Again and again: LevelDB may just be replacing the tables.
    for (;;) {
      await engine.batch(rowsOf(1), { sync: false })
      rotTables(store.location)
      store.wait()
      await engine.fetch(scan({}))
    }
  }
  await t.rejects(readAfterRot, DAMAGE)
  await engine.close()
})

/** In the middle of a value, where LevelDB does not stumble over it. */
function rotTables(location: string): void {
  for (const name of readdirSync(location).filter(other => other.endsWith('.ldb'))) {
    try {
      const at = readFileSync(join(location, name)).indexOf(valueOf(300, 1))
      if (at >= 0) flip(join(location, name), at + 50)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
}

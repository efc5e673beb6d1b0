import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { findDamagedTable, LevelEngine } from '@kvorum/storage'
import t, { type Test } from 'tap'

/** A store with one table of many blocks. */
async function storeWithTable(t: Test): Promise<{ location: string; path: string; table: Buffer }> {
  const location = t.testdir()
  const engine = await LevelEngine.open(location)
  const keys = Array.from({ length: 1_000 }, (_, i) => `key ${1_000 + i}`)
  await engine.batch(
    keys.map(key => ({ key: Buffer.from(key), value: Buffer.from(key.repeat(60)) })),
    { sync: true },
  )
  await engine.close()
  await (await LevelEngine.open(location)).close()
  const path = join(
    location,
    readdirSync(location).find(name => name.endsWith('.ldb'))!,
  )
  return { location, path, table: readFileSync(path) }
}

t.test(
  'a page that ends before its range does is not served without the rows of a damaged block',
  async t => {
    const { location, path, table } = await storeWithTable(t)
    writeFileSync(path, table.fill(0xff, table.length >> 1, (table.length >> 1) + 200))
    const engine = await LevelEngine.open(location)
    const all = {
      gte: Buffer.of(),
      lt: Buffer.of(0xff),
      reverse: false,
      values: true,
      rowsMax: 700,
      bytesMax: 1e9,
    }
    for (const scan of [{}, { reverse: true }, { values: false }, { rowsMax: 5_000, bytesMax: 340_000 }])
      await t.rejects(engine.fetch({ gets: [], scans: [{ ...all, ...scan }] }), /LEVEL_CORRUPTION/)
    t.equal((await engine.fetch({ gets: [], scans: [{ ...all, rowsMax: 10 }] })).pages[0]!.rows.length, 10)
    await engine.close()
  },
)

t.test('one changed bit in a table is found: in data, filter, index and footer', async t => {
  const { location, path, table } = await storeWithTable(t)
  writeFileSync(join(location, '000099.ldb'), 'half written by a merge')
  t.equal(await findDamagedTable(location), null)
  const missed: number[] = []
  const spread = Array.from({ length: 200 }, (_, i) => Math.floor((i * table.length) / 200))
  for (const at of [...spread, table.length - 48, table.length - 1]) {
    writeFileSync(path, table.with(at, table[at]! ^ 1))
    if ((await findDamagedTable(location)) === null) missed.push(at)
  }
  t.same(missed, [])
  writeFileSync(path, table.subarray(0, 20))
  t.match(await findDamagedTable(location), {
    code: 'corrupt',
    message: /\.ldb: the end of the file is missing/,
  })
})

import { crc32 } from 'node:zlib'
import { checkRow, snapshotScans } from '@kvorum/machine'
import { ALL_KEYS, groupId, toHex } from '@kvorum/model'
import { LevelEngine } from '@kvorum/storage'
import t from 'tap'
import { DiskRoom } from '#src/node/diskRoom.js'
import { MetaChecksum } from '#src/node/metaChecksum.js'
import { storePort } from '#src/node/storePort.js'
import { StoreReserve } from '#src/node/storeReserve.js'
import { SILENT } from '#src/logging.js'

const roomyDisk = (): DiskRoom =>
  new DiskRoom(() => Promise.resolve({ freeBytes: 2 ** 40, bytes: 2 ** 40 }), SILENT)

t.test('a start whose rows are in doubt leaves its number when they are proven, and not before', async t => {
  const directory = t.testdir()
  const row = { key: Buffer.from('key'), value: Buffer.from('value') }
  for (const proven of [false, true]) {
    const engine = await LevelEngine.open(directory)
    t.not(engine.found.lastStart, 7)
    const port = storePort(engine, roomyDisk(), {
      unproven: 7,
      metaChecksum: await MetaChecksum.read(need => engine.fetch(need), 7),
      damaged: () => t.fail('nothing is damaged'),
      closing: () => undefined,
      reserve: new StoreReserve(directory, 1),
    })
    await port.batch([row], { bytes: 100, sync: true, proven })
    await port.close()
  }
  const engine = await LevelEngine.open(directory)
  t.equal(engine.found.lastStart, 7)
  await engine.close()
})

t.test('users that were damaged while the member ran go into no snapshot', async t => {
  const directory = t.testdir()
  const engine = await LevelEngine.open(directory)
  const told: string[] = []
  const port = storePort(engine, roomyDisk(), {
    unproven: null,
    metaChecksum: await MetaChecksum.read(need => engine.fetch(need), 7),
    damaged: problem => told.push(problem),
    closing: () => undefined,
    reserve: new StoreReserve(directory, 1),
  })
  const key = Buffer.from('MUann')
  const need = { gets: [Buffer.from('M')], scans: [] }
  await port.batch([{ key, value: Buffer.from('reader') }], { bytes: 100, sync: true, proven: true })
  await t.resolves(port.fetch(need, port.openView()))
  await engine.batch([{ key, value: Buffer.from('leader') }], { sync: true })
  await t.rejects(port.fetch(need, port.openView()), { code: 'corrupt' })
  t.match(told, [/do not match their checksum/])
  await port.close()
})

t.test('the first batch brings the stop rows, which have valid checksums', async t => {
  const directory = t.testdir()
  const engine = await LevelEngine.open(directory)
  const port = storePort(engine, roomyDisk(), {
    unproven: null,
    metaChecksum: await MetaChecksum.read(need => engine.fetch(need), 1),
    damaged: () => t.fail('nothing is damaged'),
    closing: () => undefined,
    reserve: new StoreReserve(directory, 1),
  })
  const page = { reverse: false, values: true, rowsMax: 10, bytesMax: 1_000 }
  const all = { gets: [], scans: [{ ...page, gte: Buffer.of(), lt: Buffer.of(0xff) }] }
  t.same((await port.fetch(all, null)).pages[0]!.rows, [])
  await port.batch([], { bytes: 0, sync: false, proven: true })
  const { rows } = (await port.fetch(all, null)).pages[0]!
  t.same(
    rows.map(({ key }) => toHex(key)),
    ['47ffffffffff', '49'],
  )
  for (const row of rows) t.doesNotThrow(() => checkRow(crc32, row))
  const ofShard = snapshotScans({ group: groupId(1), range: ALL_KEYS })
  const { pages } = await port.fetch({ gets: [], scans: ofShard }, null)
  t.same(
    pages.flatMap(page => page.rows),
    [],
    'they belong to no shard',
  )
  await port.close()
})

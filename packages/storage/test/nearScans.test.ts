import type { StoreScan } from '@kvorum/model'
import { MemoryEngine } from '@kvorum/storage'
import t from 'tap'
import { nearGroups, readNear, type ReadPage } from '#src/level/nearScans.js'

const keyOf = (number: number): Buffer => Buffer.from(String(number).padStart(5, '0'))

const scanOf = (number: number): StoreScan => ({
  gte: keyOf(number),
  lt: keyOf(number + 1),
  reverse: false,
  values: false,
  rowsMax: 64,
  bytesMax: 1 << 20,
})

/** How often the store is asked for 64 scans of one key each, `step` keys apart and in descending order. */
async function readsFor(step: number): Promise<number> {
  const engine = new MemoryEngine()
  const rows = Array.from({ length: 64 * step }, (_, number) => ({ key: keyOf(number), value: Buffer.of() }))
  await engine.batch(rows, { sync: false })
  let reads = 0
  const read: ReadPage = async scan => {
    reads++
    return (await engine.fetch({ gets: [], scans: [scan] })).pages[0]!
  }
  const scans = Array.from({ length: 64 }, (_, nth) => scanOf((63 - nth) * step))
  for (const group of nearGroups(scans))
    await readNear(
      group.map(at => scans[at]!),
      read,
    )
  return reads
}

t.test('neighbours share a read, and scans that lie far apart need no more than one each', async t => {
  t.equal(await readsFor(1), 4)
  t.equal(await readsFor(100), 64)
})

import t from 'tap'
import { entryBytes, groupId } from '@kvorum/model'
import { createLog, MemoryDisk, planBatch, type RecoveredGroup } from '@kvorum/storage'
import { batchOf, carryOut, describe, entriesFrom, hard, IDENTITY, OPTIONS, recoverDisk } from './rig.js'

/** What a start keeps in memory of the log. */

const ENTRIES = entriesFrom(1, 40, 1, 300)
const ENTRY_BYTES = entryBytes(ENTRIES[0]!)

function recovered(groups: number, segmentBytes: number, cacheBytesMax: number): readonly RecoveredGroup[] {
  const disk = new MemoryDisk()
  const options = { ...OPTIONS, segmentBytes, cacheBytesMax }
  const log = createLog(IDENTITY, options)
  for (const entry of ENTRIES)
    for (let id = 1; id <= groups; id++)
      carryOut(
        disk,
        log,
        planBatch(log, batchOf(groupId(id), { entries: [entry], hardState: hard(1, 1, 0) })),
      )
  const found = recoverDisk(disk, options)
  if (found.kind !== 'recovered') throw new Error(`the log is ${found.kind}`)
  return found.groups
}

t.test('a few groups get their newest entries up to the limit, and many share it', async t => {
  for (const [groups, kept] of [
    [1, 20],
    [8, 20],
    [32, 5],
  ] as const) {
    const found = recovered(groups, 1e6, 20 * ENTRY_BYTES)
    const newest = ENTRIES.slice(-kept).map(describe)
    t.same(
      found.map(({ entries }) => entries.map(describe)),
      Array.from({ length: groups }, () => newest),
    )
  }
})

t.test('entries in older segments stay on disk, and their size is known', async t => {
  const [{ entries, lastIndex, meanEntryBytes }] = recovered(1, 4_096, Infinity) as [RecoveredGroup]
  t.equal(lastIndex, ENTRIES.length)
  t.ok(entries.length > 8 && entries.length <= 16, `${entries.length} are in two segments`)
  t.same(entries.map(describe), ENTRIES.slice(-entries.length).map(describe))
  t.equal(meanEntryBytes, 363, 'the data, and the headers of the entry, its run and its record')
})

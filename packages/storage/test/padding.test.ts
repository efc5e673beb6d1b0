import t from 'tap'
import { createLog, glanceAtLog, MemoryDisk, openLog, planBatch, planCover } from '@kvorum/storage'
import type { LogOptions, LogState } from '@kvorum/storage'
import { segmentName } from '#src/log/format.js'
import { closeSegment } from '#src/log/purge.js'
import {
  attempt,
  batchOf,
  carryOut,
  entriesFrom,
  G1,
  IDENTITY,
  OPTIONS,
  recoverDisk,
  reopen,
  viewOf,
} from './rig.js'

const SMALL: Partial<LogOptions> = {
  ...OPTIONS,
  segmentBytes: 16_384,
  paddingBytes: 4096,
  padAfterBatches: 3,
}

class Writer {
  readonly disk = new MemoryDisk()
  readonly log: LogState = createLog(IDENTITY, SMALL)

  constructor(batches: number) {
    for (let i = 0; i < batches; i++) this.append()
  }

  append(bytes = 20): boolean {
    const entries = entriesFrom((this.log.groups.get(G1)?.last ?? 0) + 1, 1, 1, bytes)
    return attempt(this.disk, this.log, planBatch(this.log, batchOf(G1, { entries })))
  }

  get fileBytes(): number[] {
    return this.disk.listSync().map(({ bytes }) => bytes)
  }

  /** Of each segment. */
  get zeros(): number[] {
    return this.fileBytes.map((bytes, at) => bytes - this.log.segments[at]!.bytes)
  }

  get found(): string[] {
    return recoverDisk(this.disk, SMALL).findings.map(({ found }) => found)
  }
}

t.test('in a run of small batches, most leave the length of the file alone', async t => {
  const writer = new Writer(3)
  t.same(writer.zeros, [0])
  writer.append()
  t.same(writer.zeros, [4096])
  const { fileBytes } = writer
  for (let i = 0; i < 20; i++) writer.append()
  t.same(writer.fileBytes, fileBytes)
  t.same(writer.found, ['padding'])
  t.same(viewOf(writer.disk, reopen(writer.disk, SMALL).log), viewOf(writer.disk, writer.log))
  t.same(writer.zeros, [0], 'a start removes the padding')
})

t.test('large batches get none', async t => {
  const writer = new Writer(3)
  for (let i = 0; i < 10; i++) writer.append(1000)
  t.same(writer.zeros, [0])
})

t.test('an idle log has none, and a single batch brings none', async t => {
  const writer = new Writer(10)
  carryOut(writer.disk, writer.log, planCover(writer.log))
  t.same(writer.found, ['cleanEnd'])
  writer.append()
  t.same(writer.zeros, [0])
})

t.test('only the newest segment has any', async t => {
  const writer = new Writer(300)
  t.same(writer.zeros.slice(0, -1), [0, 0])
  t.same(writer.found, ['padding'])
  closeSegment(writer.log)
  writer.append()
  t.same(writer.found, ['cleanEnd'], 'also if a segment is closed early')
})

t.test('a disk with room for the batch, but not for the zeros, takes it at the second attempt', async t => {
  const writer = new Writer(3)
  writer.disk.setCapacity(writer.fileBytes[0]! + 1000)
  t.equal(writer.append(), false)
  t.equal(writer.append(), true)
  t.same(writer.found, ['cleanEnd'])
  t.equal(reopen(writer.disk, SMALL).groups[0]!.lastIndex, 4)
})

t.test('a synced batch that turns into zeros is damage, not padding', async t => {
  const writer = new Writer(10)
  const offset = writer.log.segments[0]!.bytes
  writer.append()
  const chunks = [new Uint8Array(writer.log.segments[0]!.bytes - offset)]
  writer.append()
  writer.disk.runSync([{ kind: 'write', file: segmentName(1), offset, chunks }])
  t.ok(writer.found.includes('lostRecords'))
})

t.test('what another process wrote into the padding after a glance is not cut off', async t => {
  const writer = new Writer(10)
  const glance = await glanceAtLog(writer.disk, SMALL)
  const unchanged = await openLog(writer.disk.copy(), null, SMALL, glance)
  t.equal(
    unchanged.kind === 'recovered' && unchanged.recovered,
    glance.recovered,
    'otherwise the log is read once',
  )
  writer.append()
  const opened = await openLog(writer.disk, null, SMALL, glance)
  t.equal(opened.kind === 'recovered' && opened.recovered.groups[0]!.lastIndex, 11)
})

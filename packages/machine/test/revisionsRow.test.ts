import fc from 'fast-check'
import t from 'tap'
import { applyRevisions } from '@kvorum/machine'
import { summed } from '@kvorum/model'
import { revisionsCrc, revisionsRow } from '#src/state/groupRows.js'
import { createShard, flush, restart } from './shard.js'

t.test('the digest gets the checksum of the whole row without reading it', async t => {
  const { machine } = createShard()
  const length = fc.oneof(fc.nat(500), fc.integer({ min: 32_760, max: 32_770 }), fc.nat(100_000))
  const property = fc.property(length, bytes => {
    const body = summed(machine.checksum, Buffer.alloc(bytes, 'some text'))
    return revisionsCrc(machine, body) === Buffer.from(revisionsRow(machine, body).value!).readUInt32BE(0)
  })
  t.doesNotThrow(() => fc.assert(property, { seed: 1, numRuns: 300 }))
})

t.test('a hundred entries write the row once, as the last one left it', async t => {
  const shard = createShard()
  for (let index = 1; index <= 100; index++)
    applyRevisions(shard.machine, shard.overlay, { index, term: 1 }, Buffer.alloc(10_000, index))
  t.ok(shard.overlay.activeBytes < 10_000)
  flush(shard)
  restart(shard)
  t.equal(shard.machine.applied, 100)
  t.strictSame(shard.machine.revisions.bytes(), Buffer.alloc(10_000, 100))
})

import t from 'tap'
import { LIMITS, NO_LEASE, pointRange, utf8, type Op } from '@kvorum/model'
import { createOverlay, createReader, hashKv, overlaySnapshot, runStep } from '@kvorum/machine'
import { createRandom, type Random } from './random.js'
import { createShard, execute, flush, read, type Shard } from './shard.js'

/** A member without a replica reads the rows from the shard's leader, so each page shows a later moment. */

const KEYS = 4 * LIMITS.pageRowsMax
const PLAIN = { lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false }

const put = (key: number): Op => ({ kind: 'put', key: utf8(`k${key}`), value: utf8('v'), ...PLAIN })
const remove = (key: number): Op => ({ kind: 'delete', range: pointRange(utf8(`k${key}`)), prevKv: false })

function change(shard: Shard, random: Random, count: number): void {
  const keys = Array.from({ length: KEYS }, (_, key) => key)
  for (let i = 0; i < count; i++)
    execute(shard, { kind: 'write', op: (random.chance(0.2) ? remove : put)(random.pick(keys)) })
  flush(shard)
}

for (const oldVersions of [0, 20, KEYS, 3 * KEYS])
  t.test(`writes between pages do not change the hash: ${oldVersions} old versions`, async t => {
    const random = createRandom(1)
    const shard = createShard()
    for (let key = 0; key < KEYS; key++) execute(shard, { kind: 'write', op: put(key) })
    change(shard, random, oldVersions)
    const { revision } = shard.machine
    const expected = read(shard, reader => hashKv(reader, revision))
    const reader = createReader(shard.machine, overlaySnapshot(createOverlay()))
    const found = runStep(hashKv(reader, revision), need => {
      change(shard, random, 50)
      return shard.store.answer(need)
    })
    t.strictSame(found, expected)
  })

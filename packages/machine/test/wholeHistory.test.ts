import { fromKeyString, toKeyString } from '@kvorum/model'
import { CorruptRecordError, expectWholeHistory, reclaimable, runStep } from '@kvorum/machine'
import t from 'tap'
import { decodeCurrent } from '#src/rows/record.js'
import { currentKey, parseHistoryKey, pastKey } from '#src/rows/rowKeys.js'
import { randomCommand } from './generate.js'
import { createRandom } from './random.js'
import { parseCommand } from './script.js'
import { checksum, createShard, execute, flush, purge, restart, type Shard } from './shard.js'

/** Revisions 2 to 31: puts, then deletions. */
function written(): Shard {
  const shard = createShard()
  for (let i = 0; i < 20; i++) execute(shard, parseCommand(`put k${i} v`))
  for (let i = 0; i < 10; i++) execute(shard, parseCommand(`del k${i}`))
  flush(shard)
  return shard
}

const look = ({ machine, store }: Shard): void =>
  runStep(expectWholeHistory(machine), need => store.answer(need))

/** Takes away every row that was written for a change of that revision. */
function lose({ store }: Shard, revision: number): void {
  const changes = [...store.rows.keys()].flatMap(row => {
    const at = parseHistoryKey(fromKeyString(row))
    return at?.revision === revision ? [{ row: fromKeyString(row), key: at.key }] : []
  })
  for (const { row, key } of changes) {
    const current = currentKey(key)
    const version = store.rows.get(toKeyString(current))
    const isCurrent = version !== undefined && decodeCurrent(checksum, current, key, version).mod === revision
    const lost = [row, pastKey(key, revision), ...(isCurrent ? [current] : [])]
    store.write(lost.map(each => ({ key: each, value: null })))
  }
}

t.test('whatever revision is missing is named', async t => {
  look(written())
  look(createShard())
  for (const revision of [2, 17, 31]) {
    const shard = written()
    t.equal(shard.machine.revision, 31)
    lose(shard, revision)
    t.throws(() => look(shard), { message: new RegExp(`revision ${revision} is missing$`) })
    t.throws(() => look(shard), CorruptRecordError)
  }
})

t.test('what is compacted need not be there', async t => {
  const shard = written()
  execute(shard, parseCommand('compact 20'))
  purge(shard)
  flush(shard)
  look(shard)
  lose(shard, 20)
  look(shard)
  lose(shard, 21)
  t.throws(() => look(shard), /revision 21 is missing$/)
})

t.test('revisions that belonged to no write are no loss, whatever is compacted', async t => {
  for (let seed = 1; seed <= 40; seed++) {
    const random = createRandom(seed)
    const shard = createShard()
    if (seed % 2 === 0) shard.store.pageEnds = createRandom(seed)
    for (let step = 0; step < 150; step++) {
      // As in a backup of several shards.
      if (random.chance(0.2)) shard.machine.revision += random.below(3)
      execute(shard, randomCommand(random, shard.machine.revision))
      if (random.chance(0.1)) purge(shard, 1)
      const freed = reclaimable(shard.machine)
      if (freed !== null && random.chance(0.5)) execute(shard, { kind: 'reclaim', ...freed })
    }
    shard.machine.revision++
    for (let i = 0; i < 3; i++) execute(shard, parseCommand(`put last${i} v`))
    flush(shard)
    restart(shard)
    look(shard)
    lose(shard, shard.machine.revision - 1)
    t.throws(() => look(shard), /revision \d+ is missing/, `seed ${seed}`)
  }
})

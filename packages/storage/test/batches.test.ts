import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import t, { type Test } from 'tap'
import type { StoreWrite } from '@kvorum/model'
import { Batches, KEPT_BYTES_MAX } from '#src/level/batches.js'

class AbstractBatch {
  _put(): void {}
}

class OtherBatch extends AbstractBatch {
  readonly calls: string[] = []
  put = (): number => this.calls.push('put')
  del = (): number => this.calls.push('del')
  write = (): Promise<void> => Promise.resolve(void this.calls.push('write'))
  close = (): Promise<void> => Promise.resolve()
}

const row = (key: string, value: string | null): StoreWrite => ({
  key: Buffer.from(key),
  value: value === null ? null : Buffer.from(value),
})

const FIRST = row('first', '1')
const SYNC = { sync: true }
const NO_SYNC = { sync: false }

t.test('a batch that only inherits _put still gets every row', async t => {
  for (const length of [0, 511, 512, 1025]) {
    const writes = Array.from({ length }, (_, at) => row('key', at % 3 === 0 ? null : 'value'))
    const batch = new OtherBatch()
    t.equal(await new Batches(() => batch).write(FIRST, writes, SYNC), true)
    const rows = writes.map(({ value }) => (value === null ? 'del' : 'put'))
    t.strictSame(batch.calls, ['put', ...rows, 'write'])
  }
})

async function open(t: Test): Promise<{ db: ClassicLevel; batches: Batches; created: () => number }> {
  const db = new ClassicLevel(join(t.testdir(), 'state'))
  await db.open()
  let created = 0
  const batches = new Batches(() => {
    created++
    return (db as unknown as ClassicLevel<Uint8Array, Uint8Array>).batch()
  })
  return { db, batches, created: () => created }
}

t.test('one batch of LevelDB serves for many writes, and repeats no row of an earlier one', async t => {
  const { db, batches, created } = await open(t)
  await batches.write(FIRST, [row('a', 'old'), row('b', 'old'), row('c', null)], NO_SYNC)
  await db.put('a', 'new')
  await db.put('c', 'new')
  await batches.write(FIRST, [row('b', null)], SYNC)
  t.strictSame(await db.getMany(['first', 'a', 'b', 'c']), ['1', 'new', undefined, 'new'])
  t.equal(created(), 1)
  await db.close()
})

t.test('the first row alone is written only to sync', async t => {
  const { db, batches } = await open(t)
  t.equal(await batches.write(row('unwritten', '1'), [], NO_SYNC), false)
  t.equal(await batches.write(FIRST, [], SYNC), true)
  t.strictSame(await db.keys().all(), ['first'])
  await db.close()
})

t.test('a batch that was very large, or whose rows failed half way, is not used again', async t => {
  const { db, batches, created } = await open(t)
  await batches.write(FIRST, [row('large', 'x'.repeat(KEPT_BYTES_MAX))], NO_SYNC)
  function* failing(): Generator<StoreWrite> {
    yield row('half', '1')
    throw new Error('no more rows')
  }
  await t.rejects(batches.write(FIRST, failing(), NO_SYNC), /no more rows/)
  await batches.write(FIRST, [row('next', '1')], NO_SYNC)
  t.equal(created(), 3)
  t.strictSame(await db.keys().all(), ['first', 'large', 'next'])
  await db.close()
})

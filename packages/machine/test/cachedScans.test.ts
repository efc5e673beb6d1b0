import t from 'tap'
import { LIMITS, NO_LEASE, prefixRange, rangeOp, utf8 } from '@kvorum/model'
import { readRange } from '@kvorum/machine'
import { createShard, execute, flush, read, type Shard } from './shard.js'

const PLAIN = { value: utf8('v'), lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false }
const ALL = prefixRange(utf8('key/'))

function shardWith(keys: number): Shard {
  const shard = createShard()
  for (let key = 0; key < keys; key++)
    execute(shard, { kind: 'write', op: { kind: 'put', key: utf8(`key/${key}`), ...PLAIN } })
  flush(shard)
  return shard
}

t.test('only the first page of a large delete goes through the scan cache', async t => {
  const keys = 4 * LIMITS.pageRowsMax
  const shard = shardWith(keys)
  const pages = t.capture(shard.store, 'page', shard.store.page.bind(shard.store))
  const { reply } = execute(shard, { kind: 'write', op: { kind: 'delete', range: ALL, prevKv: false } })
  t.match(reply, { op: { deleted: keys } })
  t.equal(pages().filter(({ args: [scan] }) => scan.cached === true).length, 1)
})

t.test('only the beginning of a very large count does', async t => {
  const keys = LIMITS.cachedCountKeysMax + 10_000
  const shard = shardWith(keys)
  const pages = t.capture(shard.store, 'page', shard.store.page.bind(shard.store))
  t.match(
    read(shard, reader => readRange(reader, rangeOp(ALL, { countOnly: true }))),
    { value: { reply: { count: keys } } },
  )
  const cached = pages().map(({ args: [scan] }) => scan.cached)
  t.strictSame([cached[0], cached.at(-1)], [true, false])
})

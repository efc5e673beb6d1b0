import t from 'tap'
import { fromUtf8, LIMITS, NO_LEASE, utf8, type ShardRowsRead, type StoreScan } from '@kvorum/model'
import { createReader, overlaySnapshot, readHistory, readShardRows, userKeyOf } from '@kvorum/machine'
import { tableRows, TABLES } from '#src/rows/rowKeys.js'
import { createShard, drive, execute, flush } from './shard.js'

/** The history of one shard for a member that has no replica of it. One change in ten is of its keys. */

const CHANGES = 2_000
const shard = createShard()
const keyOf = (change: number): string => `${change % 10 === 0 ? 'own' : 'other'}/${change}`
for (let change = 0; change < CHANGES; change++) {
  const [key, value] = [utf8(keyOf(change)), utf8('v')]
  const flags = { prevKv: false, ignoreValue: false, ignoreLease: false }
  execute(shard, { kind: 'write', op: { kind: 'put', key, value, lease: NO_LEASE, ...flags } })
  if (change === CHANGES / 2) flush(shard)
}
const OWN = Array.from({ length: CHANGES / 10 }, (_, at) => keyOf(at * 10))

function pagesOf(size: Pick<StoreScan, 'rowsMax' | 'bytesMax'>): string[][] {
  const machine = { ...shard.machine, range: { start: utf8('own'), end: null } }
  const reader = createReader(machine, overlaySnapshot(shard.overlay))
  const scan = { ...tableRows(TABLES.history), reverse: false, values: true, ...size }
  const pages: string[][] = []
  for (let gte: Uint8Array | null = scan.gte; gte !== null;) {
    const read: ShardRowsRead = drive(shard, readShardRows(reader, { gets: [], scans: [{ ...scan, gte }] }))
    pages.push(read.pages[0]!.rows.map(({ key }) => fromUtf8(userKeyOf(key)!)))
    gte = read.pages[0]!.next
  }
  return pages
}

t.test('a page is full although most rows belong to other shards', async t => {
  const pages = pagesOf({ rowsMax: 64, bytesMax: LIMITS.pageBytesMax })
  t.strictSame(pages.flat(), OWN)
  t.strictSame(
    pages.map(({ length }) => length),
    [64, 64, 64, 8],
  )
})

t.test('it ends at its size in bytes', async t => {
  const pages = pagesOf({ rowsMax: 64, bytesMax: 100 })
  t.strictSame(pages.flat(), OWN)
  t.ok(pages.every(({ length }) => length <= 4))
})

t.test('a watch that catches up skips the rows of other keys in large pages', async t => {
  const reader = createReader(shard.machine, overlaySnapshot(shard.overlay))
  const limits = { revisionsMax: CHANGES, bytesMax: Infinity }
  let fetches = 0
  const counted = { ...shard, atFetch: () => void fetches++ }
  const keysFrom = (start: string): string[] => {
    const range = { start: utf8(start), end: null }
    const history = drive(counted, readHistory(reader, 1, reader.revision, limits, { range }))
    return history.ok ? history.value.events.map(({ events }) => fromUtf8(events[0]!.kv.key)) : []
  }
  t.strictSame(keysFrom('z'), [])
  t.ok(fetches < 8, `${fetches} fetches`)
  t.strictSame(keysFrom('own'), OWN)
})

import t from 'tap'
import { fromUtf8, LIMITS, NO_LEASE, utf8, type ShardRowsRead, type StoreScan } from '@kvorum/model'
import {
  createReader,
  loadOldVersions,
  nextChanges,
  nextOldVersions,
  openChanges,
  openOldVersions,
  overlaySnapshot,
  readHistory,
  readShardRows,
  runStep,
  userKeyOf,
} from '@kvorum/machine'
import { tableRows, TABLES } from '#src/rows/rowKeys.js'
import { createShard, drive, execute, flush, type Shard } from './shard.js'

/** Reading a shard for a member that has no replica of it. One change in ten is of its keys. */

function put(to: Shard, key: string, bytes: number): void {
  const flags = { prevKv: false, ignoreValue: false, ignoreLease: false }
  const value = Buffer.alloc(bytes)
  execute(to, { kind: 'write', op: { kind: 'put', key: utf8(key), value, lease: NO_LEASE, ...flags } })
}

const CHANGES = 2_000
const shard = createShard()
const keyOf = (change: number): string => `${change % 10 === 0 ? 'own' : 'other'}/${change}`
for (let change = 0; change < CHANGES; change++) {
  put(shard, keyOf(change), 1)
  if (change === CHANGES / 2) flush(shard)
}
const OWN = Array.from({ length: CHANGES / 10 }, (_, at) => keyOf(at * 10))

function pagesOf(size: Pick<StoreScan, 'rowsMax' | 'bytesMax'>): string[][] {
  const machine = { ...shard.machine, range: { start: utf8('own'), end: null } }
  const reader = createReader(machine, overlaySnapshot(shard.overlay))
  const scan = { ...tableRows(TABLES.history), reverse: false, values: true, ...size }
  const pages: string[][] = []
  for (let gte: Uint8Array | null = scan.gte; gte !== null;) {
    const read: Pick<ShardRowsRead, 'pages'> = drive(
      shard,
      readShardRows(reader, { gets: [], scans: [{ ...scan, gte }] }),
    )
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

function shardWith(keys: number, bytes: number): Shard {
  const filled = createShard()
  for (let key = 0; key < keys; key++) put(filled, `key/${key}`, bytes)
  flush(filled)
  return filled
}

const readerOf = ({ machine, overlay }: Shard) => createReader(machine, overlaySnapshot(overlay))

t.test('a page is not empty because many rows before it have just been deleted', async t => {
  const large = shardWith(40, 100_000)
  put(large, 'last', 1)
  execute(large, {
    kind: 'write',
    op: { kind: 'delete', range: { start: utf8('k'), end: utf8('l') }, prevKv: false },
  })
  const scan = {
    ...tableRows(TABLES.current),
    reverse: false,
    values: true,
    rowsMax: 128,
    bytesMax: LIMITS.pageBytesMax,
  }
  const { pages } = drive(large, readShardRows(readerOf(large), { gets: [], scans: [scan] }))
  t.equal(pages[0]!.rows.length, 1)
})

t.test('one of many readers holds few large values at a time', async t => {
  const large = shardWith(70, 100_000)
  const changes = openChanges(readerOf(large), 0, { has: () => true, part: 1 / 80 })
  const sizes: number[] = []
  for (
    let page = drive(large, nextChanges(changes));
    page !== null;
    page = drive(large, nextChanges(changes))
  )
    sizes.push(page.length)
  t.equal(
    sizes.reduce((sum, size) => sum + size),
    70,
  )
  t.equal(Math.max(...sizes), 2)
})

t.test('an old version is loaded without the large value that has replaced it', async t => {
  const grown = shardWith(1, 1)
  put(grown, 'other', 1)
  execute(grown, { kind: 'compact', revision: grown.machine.revision })
  put(grown, 'key/0', 100_000)
  flush(grown)
  const reader = readerOf(grown)
  const old = openOldVersions(reader)
  const named = [1, 2].flatMap(() => drive(grown, nextOldVersions(old)) ?? [])
  let bytes = 0
  const versions = runStep(loadOldVersions(reader, named), need => {
    const answer = grown.store.answer(need)
    for (const value of answer.values) bytes += value?.length ?? 0
    return answer
  })
  t.equal(versions.length, 1)
  t.ok(bytes < 100)
})

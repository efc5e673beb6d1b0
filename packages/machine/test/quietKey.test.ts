import t from 'tap'
import { NO_LEASE, pointRange, utf8, type KeyRange, type Op, type WatchEvent } from '@kvorum/model'
import { createReader, overlaySnapshot, readHistory, runStep } from '@kvorum/machine'
import { createShard, execute, flush, purge, type Shard } from './shard.js'

const UNLIMITED = { revisionsMax: Infinity, bytesMax: Infinity }
const BUSY: KeyRange = { start: utf8('busy/'), end: utf8('busy0') }
const BETWEEN = 600

function put(key: string): Op {
  const plain = { lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false }
  return { kind: 'put', key: utf8(key), value: utf8('v'), ...plain }
}

const remove = (range: KeyRange): Op => ({ kind: 'delete', range, prevKv: false })

/** A few changes, each followed by many of other keys. The last ones are not in the store yet. */
function written(): { shard: Shard; revisions: number[] } {
  const shard = createShard()
  const ops = [put('still'), put('rare'), put('rare'), remove(pointRange(utf8('rare'))), put('rare')]
  const revisions = ops.map((op, at) => {
    const { revision } = execute(shard, { kind: 'write', op })
    for (let count = 0; count < BETWEEN; count++) execute(shard, { kind: 'write', op: put(`busy/${count}`) })
    if (at === 2) flush(shard)
    return revision
  })
  return { shard, revisions }
}

function history(
  { machine, overlay, store }: Shard,
  range: KeyRange,
  from: number,
  to = machine.revision,
): { events: WatchEvent[]; next: number; fetches: number } {
  let fetches = 0
  const reader = createReader(machine, overlaySnapshot(overlay))
  const step = readHistory(reader, from, to, UNLIMITED, { range, prev: true })
  const result = runStep(step, need => (fetches++, store.answer(need)))
  if (!result.ok) throw new Error(result.error.code)
  return { events: result.value.events.flatMap(({ events }) => events), next: result.value.next, fetches }
}

t.test('the history of one key skips the changes of other keys', async t => {
  const { shard } = written()
  const still = history(shard, pointRange(utf8('still')), 1)
  t.equal(still.events.length, 1)
  t.ok(still.fetches <= 4, `${still.fetches} fetches for a key with one change`)
  const never = history(shard, pointRange(utf8('never')), 1)
  t.ok(never.fetches <= 3, `${never.fetches} fetches for a key that never existed`)
  const rare = history(shard, pointRange(utf8('rare')), 1)
  t.equal(rare.events.length, 4)
  t.ok(rare.fetches <= 3 + 5 * 4, `${rare.fetches} fetches for a key with four changes`)
})

t.test('it has the same events as a range with only that key in it', async t => {
  const { shard, revisions } = written()
  // One revision of many pages, with a watched key on a late one.
  const { revision: long } = execute(shard, { kind: 'write', op: remove(BUSY) })
  const check = (from: number, to: number): void => {
    for (const key of ['rare', 'busy/99']) {
      const one = history(shard, pointRange(utf8(key)), from, to)
      const wide = history(shard, { start: utf8(key), end: utf8(`${key}!`) }, from, to)
      t.strictSame([one.events, one.next], [wide.events, wide.next], `${key} from ${from} to ${to}`)
    }
  }
  for (const revision of revisions.slice(2)) {
    for (const distance of [63, 64, 65]) check(revision - distance, revision)
    check(revision - 200, revision - 1)
  }
  check(1, long)
  check(long, long)
  const deletion = revisions[3]!
  execute(shard, { kind: 'compact', revision: deletion })
  purge(shard)
  check(deletion, long)
})

import { deepStrictEqual } from 'node:assert'
import fc from 'fast-check'
import t from 'tap'
import {
  EMPTY,
  NO_LEASE,
  prefixRange,
  rangeContains,
  toKeyString,
  utf8,
  type KeyRange,
  type WatchEvent,
} from '@kvorum/model'
import { EventIndex } from '#src/watch/eventIndex.js'
import { RangeIndex } from '#src/watch/rangeIndex.js'

const RUNS = { seed: 1, numRuns: 300 }
const anyKey = fc
  .array(fc.constantFrom(0, 1, 128, 255), { maxLength: 3 })
  .map(bytes => Uint8Array.from(bytes))
const anyRange = fc.record({ start: anyKey, end: fc.option(anyKey) })

interface Item {
  readonly id: number
  readonly range: KeyRange
}

t.test('the index of ranges finds what a search through all of them finds, in the same order', async t => {
  const ranges = fc.array(anyRange, { minLength: 1, maxLength: 60, size: 'max' })
  const steps = fc.array(fc.tuple(fc.constantFrom('add', 'delete'), fc.nat(), anyKey), { minLength: 200 })
  const property = fc.property(ranges, steps, (all, changes) => {
    const items = all.map((range, id) => ({ id, range }))
    const [index, plain] = [new RangeIndex<Item>(), new Set<Item>()]
    for (const [change, at, key] of changes) {
      for (const set of [index, plain]) set[change](items[at % items.length]!)
      const wanted = [...plain].filter(({ range }) => rangeContains(range, key))
      deepStrictEqual(index.containing(toKeyString(key)), wanted)
    }
    deepStrictEqual([...index], [...plain])
  })
  t.doesNotThrow(() => fc.assert(property, RUNS))
})

t.test('ranges that come and go in sorted order do not overflow the stack', async t => {
  const items = Array.from({ length: 50_000 }, (_, id) => ({ id, range: prefixRange(utf8(`${1e5 + id}/`)) }))
  for (const ordered of [items, items.toReversed()]) {
    const index = new RangeIndex<Item>()
    for (const item of ordered) index.add(item)
    t.same(index.containing('112345/key'), [items[12_345]])
    for (const item of ordered) index.delete(item)
    t.same(index.containing('112345/key'), [])
  }
})

const putOf = (key: Uint8Array, revision: number): WatchEvent => ({
  kind: 'put',
  kv: { key, create: revision, mod: revision, version: 1, value: EMPTY, lease: NO_LEASE },
  prev: null,
})

t.test('the index of events selects what a filter does, in the same order', async t => {
  const history = fc.array(fc.array(anyKey, { maxLength: 4 }), { minLength: 20 })
  const property = fc.property(history, anyRange, fc.nat(30), (revisions, range, from) => {
    const list = revisions.map((keys, revision) => ({
      revision,
      events: keys.map(key => putOf(key, revision)),
    }))
    const wanted = list
      .slice(from)
      .map(({ revision, events }) => ({
        revision,
        events: events.filter(({ kv }) => rangeContains(range, kv.key)),
      }))
      .filter(({ events }) => events.length > 0)
    deepStrictEqual(new EventIndex(list).select(range, from), wanted)
  })
  t.doesNotThrow(() => fc.assert(property, RUNS))
})

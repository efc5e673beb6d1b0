import { deepStrictEqual, equal } from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { hashOf } from '#src/rows/rowBytes.js'
import { compareRows, sortByKey } from '#src/rows/keyOrder.js'
import { Layer } from '#src/rows/layer.js'

const hex = (key: Uint8Array): string => Buffer.from(key).toString('hex')

const keys = fc.array(
  fc.oneof(
    fc.uint8Array({ maxLength: 12 }),
    fc.array(fc.constantFrom(0, 0, 0, 1, 0xff), { maxLength: 11 }).map(bytes => Buffer.from(bytes)),
    fc.nat(99_999).map(number => Buffer.from(`registry/pods/${number}`)),
    fc.nat(300).map(number => Buffer.from(`same beginning, then ${'x'.repeat(number % 40)}${number}`)),
    fc.nat(30).map(number => Buffer.from(`${number % 2}${'long'.repeat(50)}${number}`)),
  ),
  { maxLength: 600, size: 'max' },
)

t.test('rows are compared and sorted by their bytes, and equal ones keep their order', t => {
  const property = fc.property(keys, list => {
    const layer = new Layer()
    for (const key of list) layer.put(key, Buffer.of(1), hashOf(key, 0, key.length))
    const rows = Uint32Array.from(list.keys())
    sortByKey(layer, rows)
    deepStrictEqual(
      [...rows],
      [...list.keys()].sort((a, b) => Buffer.compare(list[a]!, list[b]!)),
    )
    for (let row = 1; row < list.length; row++)
      equal(Math.sign(compareRows(layer, row - 1, layer, row)), Buffer.compare(list[row - 1]!, list[row]!))
  })
  fc.assert(property, { seed: 11, numRuns: 200 })
  t.end()
})

t.test('a layer gives each key once, with its newest value', t => {
  const write = fc.record({
    table: fc.constantFrom(0x43, 0x48, 0x50),
    key: fc.nat(50),
    value: fc.option(fc.nat()),
  })
  const property = fc.property(fc.array(write, { maxLength: 300 }), writes => {
    const layer = new Layer()
    const newest = new Map<string, string | null>()
    for (const { table, key, value } of writes) {
      const row = Buffer.concat([Buffer.of(table), Buffer.from(`key ${key}`)])
      const bytes = value === null ? null : Buffer.from(String(value))
      layer.put(row, bytes, hashOf(row, 0, row.length))
      newest.set(row.toString('hex'), bytes?.toString() ?? null)
    }
    const given = [...layer].map(({ key, value }) => [
      hex(key),
      value === null ? null : Buffer.from(value).toString(),
    ])
    return given.length === newest.size && given.every(([key, value]) => newest.get(key!) === value)
  })
  fc.assert(property, { seed: 11, numRuns: 300 })
  t.end()
})

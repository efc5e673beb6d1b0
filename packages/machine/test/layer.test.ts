import { deepStrictEqual } from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { fromKeyString, type StoreWrite, toKeyString } from '@kvorum/model'
import { Layer } from '#src/rows/layer.js'
import { mergePage } from '#src/rows/mergePage.js'
import { hashOf } from '#src/rows/rowBytes.js'

type Row = [key: string, value: string | null]

const key = fc.string({ unit: fc.constantFrom('C', 'H', 'P', '\0', '\xff'), minLength: 1, maxLength: 4 })
const rows = fc.array(fc.tuple(key, fc.option(fc.string())), { maxLength: 300, size: 'max' })
const SETTINGS = { seed: 1, numRuns: 40 }

const rowOf = ({ key, value }: StoreWrite): Row => [toKeyString(key), value && toKeyString(value)]
const inOrder = (all: Iterable<Row>): Row[] => [...all].sort(([a], [b]) => (a < b ? -1 : 1))

function write(layer: Layer, all: readonly Row[]): Layer {
  for (const [name, value] of all) {
    const bytes = fromKeyString(name)
    layer.put(bytes, value === null ? null : fromKeyString(value), hashOf(bytes, 0, bytes.length))
  }
  return layer
}

function scan(layer: Layer, from: string, to: string, reverse: boolean): Row[] {
  const [gte, lt] = [fromKeyString(from), fromKeyString(to)]
  const all = { gte, lt, reverse, values: true, rowsMax: Infinity, bytesMax: Infinity }
  return mergePage([{ layer, size: layer.size }], all, { rows: [], more: false }).rows.map(rowOf)
}

t.test('the store gets the newest row of every key, once', async () => {
  fc.assert(
    fc.property(rows, all =>
      deepStrictEqual(inOrder([...write(new Layer(), all)].map(rowOf)), inOrder(new Map(all))),
    ),
    SETTINGS,
  )
})

t.test('scans between writes find the newest rows, in both directions', async () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(rows, key, key), { minLength: 12, maxLength: 12 }), steps => {
      const layer = new Layer()
      const written: Row[] = []
      for (const [more, gte, lt] of steps) {
        written.push(...more)
        const expected = inOrder(new Map(written.filter(([name]) => name >= gte && name < lt)))
        const present = expected.filter(([, value]) => value !== null)
        deepStrictEqual(scan(write(layer, more), gte, lt, false), present)
        deepStrictEqual(scan(layer, gte, lt, true), present.toReversed())
      }
    }),
    SETTINGS,
  )
})

t.test('a scan sorts only the table that it reads', async t => {
  const layer = write(
    new Layer(),
    Array.from({ length: 300 }, (_, at): Row => [`${'CDP'[at % 3]}${at}`, '']),
  )
  const runs = layer.sorted(fromKeyString('C1'), fromKeyString('D'))
  t.strictSame(
    runs.map(run => run.length),
    [100],
  )
})

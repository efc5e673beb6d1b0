import { deepStrictEqual } from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { fromKeyString, type StoreWrite, toKeyString } from '@kvorum/model'
import { Layer } from '#src/rows/layer.js'
import { hashOf } from '#src/rows/rowBytes.js'
import { RunScan } from '#src/rows/runScan.js'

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

function scan(layer: Layer, gte: string, lt: string): Row[] {
  const found: Row[] = []
  for (const run of layer.sorted(fromKeyString(gte), fromKeyString(lt)).toReversed())
    for (
      const at = new RunScan({ layer, size: layer.size }, run, gte, lt, false);
      at.key !== null;
      at.advance()
    )
      found.push(rowOf(at.write))
  return inOrder(new Map(found))
}

t.test('the store gets the newest row of every key, once', async () => {
  fc.assert(
    fc.property(rows, all =>
      deepStrictEqual(inOrder([...write(new Layer(), all)].map(rowOf)), inOrder(new Map(all))),
    ),
    SETTINGS,
  )
})

t.test('scans between writes find the newest rows, whether the layer is searched or sorted', async () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(rows, key, key), { minLength: 12, maxLength: 12 }), steps => {
      const layer = new Layer()
      const written: Row[] = []
      for (const [more, gte, lt] of steps) {
        written.push(...more)
        const expected = inOrder(new Map(written.filter(([name]) => name >= gte && name < lt)))
        deepStrictEqual(scan(write(layer, more), gte, lt), expected)
      }
    }),
    SETTINGS,
  )
})

t.test('one narrow scan does not sort a large layer; many do', async t => {
  const layer = write(
    new Layer(),
    Array.from({ length: 1000 }, (_, at): Row => [`C${1000 + at}`, '']),
  )
  const sortedRows = (): number =>
    layer.sorted(fromKeyString('C1010'), fromKeyString('C1020')).flatMap(run => run.rows).length
  const counts = Array.from({ length: 20 }, sortedRows)
  t.strictSame([counts[0], counts.at(-1)], [10, 1000])
})

import t from 'tap'
import { createRows, dropRows, findRow, pushRow, rowAt, type Row } from '#src/log/rows.js'

const row = (index: number): Row => ({
  first: index,
  last: index,
  term: 1,
  segment: 2,
  offset: index * 50,
  length: 50,
  chain: index,
})

t.test('the index of a log gives its memory back when the log is purged', async t => {
  const rows = createRows()
  for (let index = 1; index <= 10_000; index++) pushRow(rows, row(index))
  dropRows(rows, 9_990)
  t.ok(rows.first.length <= 40)
  for (let index = 10_001; index <= 10_050; index++) pushRow(rows, row(index))
  const left = Array.from({ length: 60 }, (_, at) => 9_991 + at)
  t.strictSame(
    left.map(index => rowAt(rows, findRow(rows, index))),
    left.map(row),
  )
  dropRows(rows, 10_050)
  t.strictSame(rows, createRows())
})

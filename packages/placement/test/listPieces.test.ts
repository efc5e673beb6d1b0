import fc from 'fast-check'
import t from 'tap'
import { ByteWriter, equalBytes } from '@kvorum/model'
import { addList } from '#src/revisions/listPieces.js'

interface Item {
  readonly bytes: Uint8Array
}

let made = 0
const itemOf = (length: number): Item => ({ bytes: Buffer.alloc(length, `${made++} `) })
const write = (out: ByteWriter, { bytes }: Item): ByteWriter => out.bytes(bytes)

function piecesOf(items: readonly Item[]): Uint8Array[] {
  const pieces: Uint8Array[] = []
  addList(pieces, items, write)
  return pieces
}

const plainly = (items: readonly Item[]): Uint8Array =>
  items.reduce(write, new ByteWriter().varint(items.length)).finish()

t.test(
  'the pieces are the bytes of the list after every change, also of a list that was left behind',
  async t => {
    const length = fc.constantFrom(0, 20, 20, 400, 400, 5_000)
    const change = fc.record({
      at: fc.nat(200),
      removes: fc.nat(2),
      adds: fc.array(length, { maxLength: 4 }),
      back: fc.constantFrom(1, 1, 1, 1, 2, 5),
    })
    const result = fc.check(
      fc.property(fc.array(change, { maxLength: 150, size: 'max' }), changes => {
        const lists: (readonly Item[])[] = [[]]
        return changes.every(({ at, removes, adds, back }) => {
          const before = lists.at(-back) ?? []
          const items = before.toSpliced(at % (before.length + 1), removes, ...adds.map(itemOf))
          lists.push(items)
          return equalBytes(Buffer.concat(piecesOf(items)), plainly(items))
        })
      }),
      { seed: 1, numRuns: 60 },
    )
    t.equal(result.counterexample, null)
  },
)

t.test('a long list stays in few pieces, and a change makes few new bytes', async t => {
  let items: readonly Item[] = []
  let before = new Set<Uint8Array>()
  let [mostPieces, mostNewBytes] = [0, 0]
  for (let step = 0; step < 3_000; step++) {
    items = [...(items.length < 1_000 ? items : items.toSpliced((step * 7) % 50, 1)), itemOf(100)]
    const pieces = piecesOf(items)
    mostPieces = Math.max(mostPieces, pieces.length)
    mostNewBytes = Math.max(mostNewBytes, Buffer.concat(pieces.filter(piece => !before.has(piece))).length)
    before = new Set(pieces)
  }
  t.ok(mostPieces < 100, `${mostPieces} pieces for 1,000 items`)
  t.ok(mostNewBytes < 5_000, `${mostNewBytes} new bytes of 100,000`)
})

import { crc32 } from 'node:zlib'
import fc from 'fast-check'
import t from 'tap'
import type { ByteWriter } from '@kvorum/model'
import { ListSum } from '#src/revisions/summedList.js'

interface Item {
  readonly bytes: Uint8Array
}

let made = 0
const itemOf = (length: number): Item => ({ bytes: Buffer.alloc(length, `${made++} `) })
const write = (out: ByteWriter, { bytes }: Item): ByteWriter => out.raw(bytes)

function isRight(sum: ListSum<Item>, items: readonly Item[]): boolean {
  const plain = Buffer.concat(items.map(({ bytes }) => bytes))
  return sum.length === plain.length && sum.crc >>> 0 === crc32(plain) && sum.count === items.length
}

t.test('length and checksum are right after every change, also of a list that was left behind', async t => {
  const change = fc.record({
    at: fc.nat(200),
    removes: fc.nat(2),
    adds: fc.array(fc.constantFrom(0, 20, 20, 400, 400, 5_000), { maxLength: 4 }),
    rotates: fc.constantFrom(0, 0, 0, 1, 3),
    back: fc.constantFrom(1, 1, 1, 1, 2, 5),
  })
  const property = fc.property(fc.array(change, { maxLength: 150, size: 'max' }), changes => {
    const lists: Item[][] = []
    const sum = new ListSum(write, crc32)
    return changes.every(({ at, removes, adds, rotates, back }) => {
      const before = lists.at(-back) ?? []
      const items = before.toSpliced(at % (before.length + 1), removes, ...adds.map(itemOf))
      const list = [...items.slice(rotates), ...items.slice(0, rotates)]
      lists.push(list)
      sum.follow(list)
      return isRight(sum, list)
    })
  })
  t.equal(fc.check(property, { seed: 1, numRuns: 60 }).counterexample, null)
})

t.test('an item is encoded once, however the list changes around it', async t => {
  let encoded = 0
  const counting = (out: ByteWriter, item: Item): void => {
    encoded++
    write(out, item)
  }
  const sum = new ListSum(counting, crc32)
  let list: Item[] = []
  for (let step = 0; step < 1_000; step++) {
    const kept = list.length < 300 ? list : list.toSpliced((step * 7) % 50, 1)
    list = [...kept, itemOf(100)]
    sum.follow(list)
  }
  t.equal(encoded, 1_000)
  t.ok(isRight(sum, list))
})

import { deepStrictEqual, equal } from 'node:assert/strict'
import { crc32 } from 'node:zlib'
import t from 'tap'
import { ByteWriter, checksumOf, copyInto, copyPart } from '@kvorum/model'

const SOURCE = Buffer.from(Array.from({ length: 5000 }, (_, at) => (at * at + 7 * at) % 251)).subarray(3)

t.test("a checksum of any length is zlib's", async () => {
  for (let end = 5; end < 600; end++)
    for (const seed of [0, 0xfedcba98])
      equal(checksumOf(crc32, SOURCE, 5, end, seed), crc32(SOURCE.subarray(5, end), seed))
})

t.test('a copy of any length has exactly its bytes', async () => {
  for (let end = 5; end < 200; end++) {
    const part = SOURCE.subarray(5, end)
    const target = Buffer.alloc(part.length + 3)
    equal(copyInto(target, 2, SOURCE, 5, end), 2 + part.length)
    deepStrictEqual(target, Buffer.concat([Buffer.alloc(2), part, Buffer.alloc(1)]))
    deepStrictEqual(copyPart(SOURCE, 5, end), part)
  }
})

t.test('writers never share bytes, also if one goes on after it has finished', async () => {
  for (const length of [0, 1, 2047, 2048, 2049, 4000]) {
    const part = SOURCE.subarray(0, length)
    const outer = new ByteWriter().raw(part)
    const inner = new ByteWriter().u8(1).finish()
    const first = outer.finish()
    const next = new ByteWriter().u8(2)
    const second = outer.u8(3).finish()
    const last = new ByteWriter().u8(4).finish()
    deepStrictEqual(
      [first, second, inner, next.finish(), last],
      [part, Buffer.concat([part, Buffer.of(3)]), Buffer.of(1), Buffer.of(2), Buffer.of(4)],
    )
  }
})

import { crc32 } from 'node:zlib'
import fc from 'fast-check'
import t from 'tap'
import { shiftCrc, summed, type Sum } from '@kvorum/model'

const length = fc.oneof(
  fc.nat(3),
  fc.nat(600),
  fc.constantFrom(255, 256, 16_383, 16_384, 65_535, 65_536, 65_537),
)
const bytes = fc.tuple(length, fc.string({ minLength: 1 })).map(([size, text]) => Buffer.alloc(size, text))

const sumOf = (...parts: Buffer[]): Sum => summed(crc32, Buffer.concat(parts))
const isSumOf = (sum: Sum, ...parts: Buffer[]): boolean =>
  sum.crc === crc32(Buffer.concat(parts)) && sum.length === Buffer.concat(parts).length

const joinSums = (first: Sum, second: Sum): Sum => ({
  length: first.length + second.length,
  crc: (shiftCrc(first.crc, second.length) ^ second.crc) >>> 0,
})

t.test('the sums of two parts give the sum of both', async t => {
  const property = fc.property(bytes, bytes, (a, b) => isSumOf(joinSums(sumOf(a), sumOf(b)), a, b))
  t.equal(fc.check(property, { seed: 1, numRuns: 300 }).counterexample, null)
  const [short, long] = [Buffer.from('abc'), Buffer.alloc(2 ** 24 + 70_001, 'text')]
  t.ok(isSumOf(joinSums(sumOf(short), sumOf(long)), short, long), 'a length of four bytes')
})

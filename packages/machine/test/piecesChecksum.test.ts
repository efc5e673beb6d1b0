import { crc32 } from 'node:zlib'
import fc from 'fast-check'
import t from 'tap'
import { checksumOfPieces } from '#src/rows/piecesChecksum.js'

const checksum = (bytes: Uint8Array, seed?: number): number => crc32(bytes, seed)

t.test('the checksum of pieces is that of their bytes, in whichever order they come again', async t => {
  const pieces = fc.array(fc.uint8Array({ maxLength: 300, size: 'max' }), { maxLength: 8 })
  const result = fc.check(
    fc.property(pieces, some =>
      [some, some.toReversed(), [...some, ...some]].every(
        order => checksumOfPieces(checksum, order) === crc32(Buffer.concat(order)),
      ),
    ),
    { seed: 1, numRuns: 300 },
  )
  t.equal(result.counterexample, null)
})

t.test('a long piece is read once', async t => {
  const long = Buffer.alloc(5_000_011, 'some text')
  let read = 0
  const counting = (bytes: Uint8Array, seed?: number): number => {
    read += bytes.length
    return crc32(bytes, seed)
  }
  for (const before of ['a', 'bc', 'def']) {
    const pieces = [Buffer.from(before), long]
    t.equal(checksumOfPieces(counting, pieces), crc32(Buffer.concat(pieces)))
  }
  t.equal(read, long.length)
})

import fc from 'fast-check'
import t from 'tap'
import { parityOf, withLost } from '#src/spread/erasure.js'
import { invert, multiply } from '#src/spread/galois.js'

t.test('numbers of a byte can be divided', async t => {
  for (let a = 1; a < 256; a++) t.equal(multiply(a, invert(a)), 1)
  t.equal(multiply(0, 7), 0)
  t.equal(multiply(0x80, 2), 0x1d, 'what goes beyond the byte comes back')
})

const spread = fc
  .record({ data: fc.integer({ min: 1, max: 12 }), parity: fc.integer({ min: 1, max: 6 }) })
  .chain(code =>
    fc.record({
      code: fc.constant(code),
      lost: fc.shuffledSubarray(
        Array.from({ length: code.data + code.parity }, (_, index) => index),
        { minLength: 0, maxLength: code.parity },
      ),
      blocks: fc.array(fc.uint8Array({ minLength: 6, maxLength: 6 }), {
        minLength: code.data,
        maxLength: code.data,
      }),
    }),
  )

t.test('as many blocks as the parity can be lost, whichever they are', async () => {
  fc.assert(
    fc.property(spread, ({ code, lost, blocks }) => {
      const all = [...blocks, ...parityOf(code, blocks)]
      const left = all.map((block, index) => (lost.includes(index) ? null : block))
      const found = withLost(code, left)
      return found !== null && found.every((block, index) => Buffer.compare(block, all[index]!) === 0)
    }),
    { seed: 17, numRuns: 300 },
  )
})

t.test('one more is too many', async t => {
  const code = { data: 4, parity: 2 }
  const blocks = [1, 2, 3, 4].map(byte => Uint8Array.of(byte, byte))
  const all = [...blocks, ...parityOf(code, blocks)]
  t.equal(withLost(code, [null, null, null, ...all.slice(3)]), null)
})

import fc from 'fast-check'
import t from 'tap'
import { crc32cByTable, nativeCrc32c } from '#src/bbolt/castagnoli.js'

const native = nativeCrc32c()

t.test('the tables give the known answer', async t => {
  t.equal(crc32cByTable(Buffer.from('123456789'), 0), 0xe3069283)
})

t.test(
  'the processor and the tables agree',
  { skip: native === null && 'no build for this platform' },
  async t => {
    const property = fc.property(
      fc.uint8Array({ maxLength: 5_000, size: 'max' }),
      fc.nat(9),
      fc.integer({ min: 0, max: 2 ** 32 - 1 }),
      (bytes, from, seed) =>
        native!(bytes.subarray(from), seed) === crc32cByTable(bytes.subarray(from), seed),
    )
    t.doesNotThrow(() => fc.assert(property, { seed: 1, examples: [[new Uint8Array(0), 0, 7]] }))
  },
)

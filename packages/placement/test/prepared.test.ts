import fc from 'fast-check'
import t from 'tap'
import { pointRange, utf8 } from '@kvorum/model'
import { overlapAny } from '@kvorum/placement'
import { keyBitsOf } from '#src/revisions/prepared.js'

t.test('ranges with a key in common have a bit in common', async t => {
  const key = fc.uint8Array({ maxLength: 2, max: 2 })
  const range = fc.oneof(key.map(pointRange), fc.record({ start: key, end: fc.option(key) }))
  const ranges = fc.array(range, { maxLength: 3 })
  const property = fc.property(
    ranges,
    ranges,
    (a, b) => !overlapAny(a, b) || (keyBitsOf(a) & keyBitsOf(b)) !== 0,
  )
  t.equal(fc.check(property, { seed: 1, numRuns: 3_000 }).counterexample, null)
})

t.test('similar keys use all bits', async t => {
  const keys = Array.from({ length: 500 }, (_, number) => pointRange(utf8(`/registry/pods/${number}`)))
  t.equal(new Set(keys.map(key => keyBitsOf([key]))).size, 30)
})

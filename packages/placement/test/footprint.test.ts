import fc from 'fast-check'
import t from 'tap'
import { encodeWork, leaseId, type KeyRange, type Op, type TxnOp } from '@kvorum/model'
import { footprintOf, footprintsOverlap, overlapAny, worksConflict } from '@kvorum/placement'

interface Access {
  readonly compared: readonly KeyRange[]
  readonly deleted: readonly KeyRange[]
}

/** Points, short ranges, empty ones and open ones. */
const range: fc.Arbitrary<KeyRange> = fc
  .tuple(fc.integer({ min: 1, max: 40 }), fc.nat(20))
  .map(([at, shape]) => ({
    start: Uint8Array.of(at),
    end: shape === 20 ? null : shape > 6 ? Uint8Array.of(at, 0) : Uint8Array.of(at + shape - 1),
  }))
const ranges = fc.array(range, { maxLength: 4 })
const access: fc.Arbitrary<Access> = fc.record({ compared: ranges, deleted: ranges })

const NOTHING: TxnOp = { kind: 'txn', compares: [], success: [], failure: [] }

/** It writes in a nested transaction of its failure branch. */
const opOf = ({ compared, deleted }: Access): Op => ({
  ...NOTHING,
  compares: compared.map(range => ({ range, target: 'mod', result: 'equal', operand: 0 })),
  failure: [{ ...NOTHING, success: deleted.map(range => ({ kind: 'delete', range, prevKv: false })) }],
})

const workOf = (keys: Access): Uint8Array => encodeWork({ kind: 'op', op: opOf(keys) })
const all = ({ compared, deleted }: Access): KeyRange[] => [...compared, ...deleted]

void t.test('footprints agree with a comparison of every pair of ranges', async t => {
  const seen = new Set<string>()
  fc.assert(
    fc.property(access, access, (a, b) => {
      const overlap = overlapAny(all(a), all(b))
      const conflict = overlapAny(a.deleted, all(b)) || overlapAny(all(a), b.deleted)
      seen.add(`${overlap} ${conflict}`)
      return (
        footprintsOverlap(footprintOf(opOf(a)), footprintOf(opOf(b))) === overlap &&
        worksConflict(workOf(a), workOf(b)) === conflict
      )
    }),
    { seed: 1, numRuns: 2_000 },
  )
  t.strictSame([...seen].sort(), ['false false', 'true false', 'true true'])
})

void t.test('a revocation conflicts with a reader of any key', async t => {
  const reader = workOf({ compared: [{ start: Uint8Array.of(1), end: Uint8Array.of(1, 0) }], deleted: [] })
  const revocation = encodeWork({ kind: 'revoke', lease: leaseId(1n), ranges: [] })
  t.ok(worksConflict(reader, revocation))
  t.ok(worksConflict(revocation, reader))
})

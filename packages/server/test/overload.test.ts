import { LIMITS } from '@kvorum/model'
import t from 'tap'
import { SILENT } from '@kvorum/server'
import { closeEdge, createEdge, edgeLimits } from '#src/edge/edge.js'
import { Overload } from '#src/edge/overload.js'
import { shedUnary } from '#src/edge/unary.js'
import { REGISTRY, type AnyUnary } from '#src/rpc/registry.js'
import { FakeNode } from './fakeNode.js'
import { configOf } from './harness.js'

const PER_MS = 10

/** A member that answers ten requests a millisecond, in their order, for twenty seconds. */
function serve(arriving: (now: number) => number): { answered: number; refused: number; lastTookMs: number } {
  const overload = new Overload()
  const arrived: number[] = []
  let [answered, refused, lastTookMs] = [0, 0, 0]
  for (let now = 0; now < 20_000; now++) {
    for (let count = arriving(now); count > 0; count--) {
      const pending = arrived.length - answered + 1
      if (pending <= LIMITS.pendingRequestsMax && overload.admits(pending, { now: () => now }))
        arrived.push(now)
      else {
        overload.failed('tooManyRequests', now)
        refused++
      }
    }
    for (const at of arrived.slice(answered, answered + PER_MS)) {
      lastTookMs = now - at
      overload.succeeded(lastTookMs, arrived.length - ++answered, now)
    }
  }
  return { answered, refused, lastTookMs }
}

t.test('a burst waits its turn', async t => {
  t.match(
    serve(now => (now === 0 ? 9_000 : 1)),
    { refused: 0, lastTookMs: 0 },
  )
})

t.test('so do clients that keep a long queue and are content with it', async t => {
  t.match(
    serve(now => (now === 0 ? 19_000 : PER_MS)),
    { refused: 0, lastTookMs: 1_899 },
  )
})

t.test('a lasting overload is refused, and the rest is answered quickly and at the full rate', async t => {
  const { answered, lastTookMs } = serve(() => 4 * PER_MS)
  t.equal(answered, 20_000 * PER_MS)
  t.ok(lastTookMs < 250, `${lastTookMs} ms`)
})

t.test('afterwards a burst is taken again', async t => {
  const before = (now: number): number => (now < 5_000 ? 4 * PER_MS : 1)
  t.equal(serve(now => (now === 15_000 ? 9_000 : before(now))).refused, serve(before).refused)
})

t.test('an overloaded member refuses puts unread and counts them, but lets leases through', async t => {
  const edge = createEdge(new FakeNode(), edgeLimits(configOf()), SILENT, 1000, t.testdir())
  t.teardown(() => closeEdge(edge))
  const shed = (name: string): unknown => shedUnary(edge, REGISTRY.find(rpc => rpc.name === name) as AnyUnary)
  edge.state.pending = LIMITS.overloadPendingMin
  t.equal(shed('etcdserverpb.KV/Put'), null, 'not before the overload')
  // It never becomes calm, however slowly this test runs.
  edge.state.overload!.failed('timeout', Infinity)
  edge.state.overload!.succeeded(LIMITS.overloadDelayMs, edge.state.pending, 0)
  t.equal(shed('etcdserverpb.Lease/LeaseGrant'), null)
  t.same(shed('etcdserverpb.KV/Put'), { code: 'tooManyRequests', outcome: 'notApplied' })
  t.equal(edge.metrics.calls.totals().writes, 1)
  edge.state.pending--
  t.equal(shed('etcdserverpb.KV/Put'), null, 'an answer makes room for one more')
})

import type { IncomingMessage } from 'node:http'
import { PassThrough } from 'node:stream'
import { setImmediate as nextRound } from 'node:timers/promises'
import { LIMITS, type Result } from '@kvorum/model'
import { codec } from '@kvorum/protocol'
import { SILENT } from '@kvorum/server'
import t, { type Test } from 'tap'
import { ARRIVING_BYTES } from '#src/edge/bursts/uploads.js'
import { carrier } from '#src/edge/carried.js'
import { closeEdge, createEdge, edgeLimits, type Edge } from '#src/edge/edge.js'
import { readBody } from '#src/http/body.js'
import { metaOf } from '#src/http/gateway.js'
import { recipientOf } from '#src/http/recipient.js'
import { FakeNode } from './fakeNode.js'
import { configOf, until } from './harness.js'

const LONG = 1024 * 1024
const SHORT = 32 * 1024

/** `count` requests ask for room. The result ends them. */
function crowd(edge: Edge, count: number, bytes: number): () => void {
  const told: (() => void)[] = []
  const call = { connection: {}, whenOver: (tell: () => void) => void told.push(tell) }
  for (let at = 0; at < count; at++) edge.uploads.admits({ ...call }, bytes, () => undefined)
  return () => told.forEach(tell => tell())
}

/** An edge whose budget for requests of this size is used up. */
function busy(t: Test, bytes: number): { edge: Edge; node: FakeNode; makeRoom: () => void } {
  const node = new FakeNode()
  const edge = createEdge(node, edgeLimits(configOf()), SILENT, 1_000, null)
  t.teardown(() => closeEdge(edge))
  return { edge, node, makeRoom: crowd(edge, LIMITS.uploadsBytesMax / bytes, bytes) }
}

const requestOf = (bytes: number): IncomingMessage =>
  Object.assign(new PassThrough().end(Buffer.alloc(bytes)), {
    headers: { 'content-length': `${bytes}` },
    socket: {},
  }) as never

const bodyOf = (edge: Edge, bytes: number, gone = new AbortController()): Promise<Result<Buffer>> =>
  readBody(edge, requestOf(bytes), recipientOf(gone.signal))

t.test('a long body is read when there is room, and a shorter one passes it', async t => {
  const { edge, makeRoom } = busy(t, LONG)
  const read: number[] = []
  for (const bytes of [LONG, SHORT])
    void bodyOf(edge, bytes).then(body => read.push(body.ok ? body.value.length : 0))
  await nextRound()
  t.strictSame(read, [SHORT])
  makeRoom()
  await until(() => read.length === 2, 'the long body')
  t.equal(read[1], LONG)
})

t.test('a body stops waiting with its client', async t => {
  const gone = new AbortController()
  const body = bodyOf(busy(t, LONG).edge, LONG, gone)
  gone.abort()
  t.match(await body, { error: { code: 'canceled' } })
})

t.test('a full queue rejects requests until some have left', async t => {
  const { edge, makeRoom } = busy(t, LONG)
  const leave = crowd(edge, LIMITS.waitingUploadsBytesMax / ARRIVING_BYTES, LONG)
  const results: Result<Buffer>[] = []
  void bodyOf(edge, LONG).then(body => results.push(body))
  await until(() => results.length === 1, 'the rejection')
  t.match(results, [{ error: { code: 'tooManyRequests', outcome: 'notApplied' } }])
  leave()
  const later = bodyOf(edge, LONG)
  makeRoom()
  t.ok((await later).ok)
})

t.test('a queued call is not pending, and is never carried out once it is cancelled', async t => {
  const { edge, node, makeRoom } = busy(t, SHORT)
  const carry = carrier(edge, metaOf(requestOf(0)))
  const answered: string[] = []
  const put = (key: string): (() => void) => {
    const request = Buffer.from(
      codec('etcdserverpb.PutRequest').encode({ key: Buffer.from(key), value: Buffer.alloc(SHORT) }),
    )
    const gone = new AbortController()
    const call = {
      name: 'etcdserverpb.KV/Put',
      request,
      fields: [],
      session: null,
      recipient: recipientOf(gone.signal),
    } as const
    gone.signal.addEventListener(
      'abort',
      carry(call, () => answered.push(key)),
    )
    return () => gone.abort()
  }
  const [cancel] = [put('cancelled'), put('kept')]
  t.equal(edge.state.pending, 0)
  t.match(await edge.metrics.render(), /^kvorum_large_requests_queued 2$/m)
  cancel()
  makeRoom()
  await until(() => answered.length > 0, 'an answer')
  t.strictSame([node.has('cancelled'), node.has('kept'), edge.state.pending], [false, true, 0])
})

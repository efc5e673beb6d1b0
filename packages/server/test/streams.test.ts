import { constants } from 'node:buffer'
import {
  ALL_KEYS,
  LIMITS,
  NO_LEASE,
  utf8,
  type KvError,
  type WatchEvent,
  type WatchResponse,
} from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import { SILENT } from '@kvorum/server'
import t, { type Test } from 'tap'
import { closeEdge, createEdge, edgeLimits, type Edge } from '#src/edge/edge.js'
import { openStream, type StreamWire } from '#src/edge/stream.js'
import type { CallMeta } from '#src/rpc/handler.js'
import { watchKeys } from '#src/rpc/keyWatch.js'
import { REGISTRY, type AnyStream } from '#src/rpc/registry.js'
import { FakeNode, type FakeWatch } from './fakeNode.js'
import { configOf } from './harness.js'

const WATCH = REGISTRY.find(({ name }) => name === 'etcdserverpb.Watch/Watch') as AnyStream
const META: CallMeta = {
  requireLeader: false,
  clientVersion: '',
  remote: '',
  host: '',
  certificateName: null,
  token: '',
  session: '',
}
const header = { revision: 2, term: 1 }

function edgeOver(t: Test, node: FakeNode): Edge {
  const edge = createEdge(node, edgeLimits(configOf()), SILENT, 1000, null)
  t.teardown(() => closeEdge(edge))
  return edge
}

interface Watching {
  /** The node's side of the stream. */
  readonly hub: FakeWatch
  readonly endings: readonly (KvError | null)[]
}

/** A watch stream over a transport that writes with `write`. */
function watching(t: Test, write: StreamWire['write']): Watching {
  const node = new FakeNode()
  const endings: (KvError | null)[] = []
  const end = (error: KvError | null): void => void endings.push(error)
  openStream(edgeOver(t, node), WATCH, { meta: META, decode: input => input, write, end, flow: () => {} })
  return { hub: [...node.streams][0]!, endings }
}

function eventsOf(count: number, valueBytes: number): WatchResponse {
  const value = new Uint8Array(valueBytes)
  const kv = { key: utf8('k'), value, create: 2, mod: 2, version: 1, lease: NO_LEASE }
  const events = Array.from({ length: count }, (): WatchEvent => ({ kind: 'put', kv, prev: null }))
  return { kind: 'events', header, watchId: 0, events, fragment: false }
}

t.test('a response that cannot be encoded ends its stream, and not the node', async t => {
  const tooLong = watching(t, () => void 'x'.repeat(constants.MAX_STRING_LENGTH + 1))
  t.doesNotThrow(() => tooLong.hub.deliver(eventsOf(1, 1)))
  t.match(tooLong.endings, [{ code: 'responseTooLarge' }])
  t.ok(tooLong.hub.closed)

  const broken = watching(t, () => {
    throw new TypeError('a bug')
  })
  t.doesNotThrow(() => broken.hub.deliver(eventsOf(1, 1)))
  t.match(broken.endings, [{ code: 'internal' }])
})

t.test('a watch stream that is full of events still answers requests', async t => {
  const written: Partial<pb.WatchResponse>[] = []
  const { hub, endings } = watching(t, response => void written.push(response as pb.WatchResponse))
  // The hub sends events for as long as there is any room, so the last ones go past the limit.
  while (hub.waitingBytes < LIMITS.watchQueueBytesMax) hub.deliver(eventsOf(1, 1_000_000))
  hub.deliver({ kind: 'created', header, watchId: 1 })
  hub.deliver({ kind: 'progress', header, watchId: 1 })
  hub.deliver({ kind: 'canceled', header, watchId: 0, reason: '', compactRevision: 0 })
  t.same(endings, [])
  const answers = written.filter(({ events }) => events === undefined)
  t.match(answers, [{ watch_id: 1n, created: true }, { watch_id: 1n }, { canceled: true }])
})

t.test('a watch stream ends if its client keeps sending requests and reads nothing', async t => {
  const { hub, endings } = watching(t, () => {})
  while (!hub.closed && hub.waitingBytes < 2 * LIMITS.watchQueueBytesMax)
    hub.deliver({ kind: 'progress', header, watchId: -1 })
  t.match(endings, [{ code: 'tooManyRequests' }])
})

t.test("the server's own watches take a revision with very many events", async t => {
  const node = new FakeNode()
  const plan = { range: ALL_KEYS, from: 0, noPut: false }
  const watch = watchKeys(edgeOver(t, node), plan, new AbortController().signal)
  const [hub] = node.streams
  hub!.deliver(eventsOf(300_000, 0))
  t.match(await watch.next(), { ok: true, value: { event: { kind: 'put' } } })
  watch.close()
})

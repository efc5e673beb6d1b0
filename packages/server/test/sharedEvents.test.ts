import t from 'tap'
import { clusterId, NO_LEASE, nodeId, utf8, type KeyValue, type WatchEvent } from '@kvorum/model'
import { answerEncoder, codec, toWatchResponse } from '@kvorum/protocol'
import { encodeShared } from '#src/rpc/sharedEvents.js'

const version = (key: string, mod: number): KeyValue => ({
  key: utf8(key),
  value: Buffer.alloc(2_000, mod),
  create: 2,
  mod,
  version: mod - 1,
  lease: NO_LEASE,
  sub: 0,
})

const A: WatchEvent = { kind: 'put', kv: version('a', 3), prev: version('a', 2) }
const B: WatchEvent = { kind: 'put', kv: version('b', 3), prev: null }
const C: WatchEvent = { kind: 'delete', kv: version('c', 3), prev: null }

t.test('watchers of the same events share their bytes for one turn', async t => {
  const bytes = encodeShared([A, B])
  encodeShared([A])
  t.equal(encodeShared([{ ...A }, B]), bytes)
  await Promise.resolve()
  t.not(encodeShared([A, B]), bytes)
})

t.test('each watcher gets exactly its own view of a revision', async t => {
  const identity = { cluster: clusterId(1n), member: nodeId(2n) }
  const head = { kind: 'events', header: { revision: 3, term: 1 }, watchId: 7, fragment: true } as const
  for (const events of [[A, B, C], [A, B], [A, C], [A], [{ ...A, prev: null }], [A, B]])
    t.same(
      Buffer.concat([answerEncoder(identity).watch({ ...head, events: [] }), encodeShared(events)]),
      codec('etcdserverpb.WatchResponse').encode(toWatchResponse(identity, { ...head, events })),
    )
})

import t from 'tap'
import { overlayBytes } from '@kvorum/machine'
import { leaseId, pointRange, utf8, type Compare } from '@kvorum/model'
import { bytesOf } from '#src/store/answerBytes.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { leader, put, reply } from './requests.js'
import { threeShards, write } from './threeShards.js'
import { told, watch } from './watching.js'

/** Small requests about large stored values take memory and work in proportion to what they return. */

const VALUE = 'v'.repeat(300_000)
const KEYS = Array.from({ length: 100 }, (_, at) => `key${at}`)
const id = leaseId(7n)

/** `fetches`: the size of each from now on, in values. */
function filled(): { node: MiniNode; fetches: number[] } {
  const cluster = new MiniCluster({ nodes: 1, limits: { overlayBytesMax: 2_000_000, flushBytes: 500_000 } })
  const node = leader(cluster)
  reply(cluster.ask(node, { kind: 'leaseGrant', id, ttl: 600 }))
  for (const key of KEYS) reply(cluster.ask(node, put(key, VALUE, id)))
  cluster.run(1_000)
  const fetches: number[] = []
  const deliver = node.put.bind(node)
  node.put = (input, delay) => {
    if (input.kind === 'fetched') fetches.push(Math.round(bytesOf(input.answer) / VALUE.length))
    deliver(input, delay)
  }
  return { node, fetches }
}

void t.test('many deletes fetch a few values at a time, and wait for a slow store', async t => {
  const { node, fetches } = filled()
  node.batchDelay = 20
  const ids = KEYS.map(key =>
    node.request(write({ kind: 'delete', range: pointRange(utf8(key)), prevKv: false })),
  )
  let peak = 0
  node.cluster.until(() => {
    peak = Math.max(peak, overlayBytes(node.state.overlay))
    return ids.every(each => node.results.get(each)?.ok === true)
  })
  t.equal(Math.max(...fetches), 16)
  t.ok(peak < 2_500_000, `${peak} bytes in front of the store`)
})

void t.test("a list of a lease's keys reads no values", async t => {
  const { node, fetches } = filled()
  t.match(reply(node.cluster.ask(node, { kind: 'leaseTimeToLive', id, keys: true })), {
    keys: { length: KEYS.length },
  })
  t.equal(Math.max(...fetches), 0)
})

void t.test('a watch that catches up reads each value once', async t => {
  const { node, fetches } = filled()
  watch(node, 1, { startRevision: 1 })
  node.cluster.run(2_000)
  const events = told(node, 1).filter(({ kind }) => kind === 'events').length
  t.ok(events > 10)
  t.ok(fetches.reduce((sum, values) => sum + values) <= events + 1)
})

void t.test('compares hold a few values at a time', async t => {
  const { node, fetches } = filled()
  const compares = KEYS.map((key): Compare => ({
    range: pointRange(utf8(key)),
    target: 'version',
    result: 'equal',
    operand: 1,
  }))
  const op = { kind: 'txn', compares, success: [], failure: [] } as const
  t.match(reply(node.cluster.ask(node, { kind: 'read', op, serializable: false })), {
    op: { succeeded: true },
  })
  t.equal(Math.max(...fetches), 8)
})

void t.test('shards that fill the overlay take turns with the others', async t => {
  const cluster = threeShards({ nodes: 1, limits: { overlayBytesMax: 2_000_000, flushBytes: 500_000 } })
  const node = cluster.nodes[0]!
  const keys = KEYS.flatMap(key => [key, `a${key}`])
  for (const key of keys) reply(cluster.ask(node, put(key, VALUE)))
  cluster.run(1_000)
  node.batchDelay = 20
  const ids = keys.map(key =>
    node.request(write({ kind: 'delete', range: pointRange(utf8(key)), prevKv: false })),
  )
  cluster.run(30)
  reply(cluster.ask(node, put('x', 'small')))
  const done = ids.filter(each => node.results.has(each)).length
  t.ok(done < 50, `it waited for ${done} deletes`)
})

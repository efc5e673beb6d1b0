import { overlayBytes } from '@kvorum/machine'
import {
  encodeShardCommand,
  groupId,
  leaseId,
  pointRange,
  utf8,
  type ClientRequest,
  type KeyRange,
} from '@kvorum/model'
import t from 'tap'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { get, leader, pairs, put, reply } from './requests.js'

/** Work that writes any number of rows, while the store is slow or has stopped. */

const KEYS = 10_000
const MISSED_KEYS = 100
const OVERLAY_BYTES = 800_000
const LEASE = leaseId(7n)
const MANY: KeyRange = { start: utf8(''), end: utf8('m') }
const OTHERS: KeyRange = { start: utf8('m'), end: null }
const FIRST = groupId(1)
const SECOND = groupId(2)
const FOR_LONG = 2_000

const SHORT_LOG = { snapshotEntries: 10, catchUpEntries: 5 }

const deleteOf = (range: KeyRange): ClientRequest => ({
  kind: 'write',
  ranges: [range],
  command: encodeShardCommand({ kind: 'write', op: { kind: 'delete', range, prevKv: false } }),
})

/** Another member, restarted after it has missed so many keys with this prefix that it needs a snapshot of their shard. */
function leftBehind(cluster: MiniCluster, node: MiniNode, prefix: string): MiniNode {
  const member = cluster.nodes.find(one => one !== node)!
  member.kill()
  cluster.run(1_000)
  for (let i = 0; i < MISSED_KEYS; i++) cluster.ask(node, put(`${prefix}-${i}`, 'v'.repeat(1_000)))
  cluster.run(100)
  member.restart()
  return member
}

function filled(
  nodes: number,
  limits = {},
  keys = KEYS,
  value = 'v',
): { cluster: MiniCluster; node: MiniNode } {
  const cluster = new MiniCluster({
    nodes,
    ranges: [MANY, OTHERS],
    longCommand: { rows: 100, bytes: 1_000_000 },
    limits: { overlayBytesMax: OVERLAY_BYTES, flushBytes: 20_000, flushAfterMs: 5, ...limits },
  })
  const node = leader(cluster)
  cluster.ask(node, { kind: 'leaseGrant', id: LEASE, ttl: 1_000 })
  const ids = Array.from({ length: keys }, (_, i) => node.request(put(`key${i}`, value, LEASE)))
  cluster.until(() => ids.every(id => node.results.has(id)))
  cluster.until(() => cluster.nodes.every(one => overlayBytes(one.state.overlay) === 0))
  return { cluster, node }
}

for (const [name, request] of [
  ['delete', deleteOf(MANY)],
  ['revocation', { kind: 'leaseRevoke', id: LEASE }],
] as const)
  t.test(`a long ${name} waits for a stalled store, and leaves room for the other shards`, async t => {
    const { cluster, node } = filled(1)
    node.batchDelay = FOR_LONG
    const id = node.request(request)
    cluster.run(FOR_LONG / 4)
    t.ok(overlayBytes(node.state.overlay) <= OVERLAY_BYTES, 'memory is within its limit')
    t.notOk(node.results.has(id))
    t.equal(cluster.ask(node, put('other', 'v'), 100).ok, true)
    t.equal(pairs(cluster.ask(node, get(pointRange(utf8('key0'))), 100)).length, 1, 'reads go on')
    node.batchDelay = 1
    cluster.until(() => node.results.has(id))
    t.same(pairs(cluster.ask(node, get(MANY))), [])
  })

t.test('writes that keep the overlay full do not starve a long delete', async t => {
  const { cluster, node } = filled(1)
  node.batchDelay = 20
  const keepBusy = (): void => {
    for (let i = 0; i < 4; i++) node.request(put(`other${i}`, 'v'.repeat(500)))
  }
  cluster.until(() => (keepBusy(), overlayBytes(node.state.overlay) > OVERLAY_BYTES))
  const id = node.request(deleteOf(MANY))
  let most = 0
  cluster.until(() => {
    keepBusy()
    most = Math.max(most, overlayBytes(node.state.overlay))
    return node.results.has(id)
  })
  t.match(reply(node.results.get(id)!), { op: { deleted: KEYS } })
  t.ok(most < 2 * OVERLAY_BYTES, `${most} bytes at most`)
})

for (const phase of ['clearing', 'pulling'])
  t.test(
    `${phase} for a snapshot waits for a stalled store, and leaves room for the other shards`,
    async t => {
      const { cluster, node } = filled(3, { ...SHORT_LOG, snapshotChunkBytes: 50_000 })
      const member = leftBehind(cluster, node, 'key')
      const shard = () => member.state.groups.get(FIRST)
      cluster.until(() => shard()?.installing?.phase === phase && member.state.overlay.activeBytes > 1_000)
      member.batchDelay = FOR_LONG
      cluster.run(FOR_LONG / 4)
      t.ok(overlayBytes(member.state.overlay) <= OVERLAY_BYTES, 'memory is within its limit')
      cluster.ask(node, put('other', 'v'))
      const other = member.state.groups.get(SECOND)!.machine.shard!
      cluster.until(() => other.keys === 1, 100)
      member.batchDelay = 1
      cluster.until(() => shard()?.installing === null && shard()?.machine.installing === false)
      t.equal(shard()!.machine.shard!.keys, KEYS + MISSED_KEYS)
    },
  )

t.test('long deletes in many shards together stay within the overlay', async t => {
  const bounds = ['', 'b', 'c', 'd', 'e', 'f', 'g', 'h'].map(utf8)
  const ranges = bounds.map((start, at): KeyRange => ({ start, end: bounds[at + 1] ?? null }))
  const cluster = new MiniCluster({
    nodes: 1,
    ranges,
    longCommand: { rows: 100, bytes: 1_000_000 },
    limits: { overlayBytesMax: OVERLAY_BYTES, flushBytes: OVERLAY_BYTES / 4, flushAfterMs: 5 },
  })
  const node = leader(cluster)
  // One page of each shard is just too little for a layer of its own.
  for (const prefix of 'abcdefgh')
    for (let i = 0; i < 100; i++) cluster.ask(node, put(`${prefix}${i}`, 'v'.repeat(1_500)))
  cluster.until(() => overlayBytes(node.state.overlay) === 0)
  node.batchDelay = 50
  const ids = ranges.map(range => node.request(deleteOf(range)))
  let most = 0
  cluster.until(() => {
    most = Math.max(most, overlayBytes(node.state.overlay))
    return ids.every(id => node.results.get(id)?.ok === true)
  })
  t.ok(most <= OVERLAY_BYTES, `${most} bytes at most`)
})

t.test('a snapshot goes on while a long delete takes all the room that it can', async t => {
  const shortChunks = { snapshotChunkBytes: 100, snapshotPageRowsMax: 2 }
  const { cluster, node } = filled(3, { ...SHORT_LOG, ...shortChunks }, 3_000, 'v'.repeat(1_000))
  const member = leftBehind(cluster, node, 'other')
  const installing = () => member.state.groups.get(SECOND)?.installing
  cluster.until(() => (installing()?.chunk ?? 0) > 0)
  member.batchDelay = 100
  node.request(deleteOf(MANY))
  cluster.until(() => member.state.bulkWrites.waiting.length > 0)
  const { chunk } = installing()!
  cluster.until(() => installing()!.chunk > chunk + 2)
  t.not(member.state.groups.get(FIRST)!.machine.shard!.applying, 0, 'the delete has not ended')
})

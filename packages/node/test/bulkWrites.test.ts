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
const OVERLAY_BYTES = 800_000
const LEASE = leaseId(7n)
const MANY: KeyRange = { start: utf8(''), end: utf8('m') }
const OTHERS: KeyRange = { start: utf8('m'), end: null }
const FIRST = groupId(1)
const SECOND = groupId(2)
const FOR_LONG = 2_000

const write = (op: Parameters<typeof encodeShardCommand>[0], range: KeyRange): ClientRequest => ({
  kind: 'write',
  ranges: [range],
  command: encodeShardCommand(op),
})

const deleteMany = write({ kind: 'write', op: { kind: 'delete', range: MANY, prevKv: false } }, MANY)

function filled(nodes: number, limits = {}): { cluster: MiniCluster; node: MiniNode } {
  const cluster = new MiniCluster({
    nodes,
    ranges: [MANY, OTHERS],
    longCommand: { rows: 100, bytes: 1_000_000 },
    limits: { overlayBytesMax: OVERLAY_BYTES, flushBytes: 20_000, flushAfterMs: 5, ...limits },
  })
  const node = leader(cluster)
  cluster.ask(node, { kind: 'leaseGrant', id: LEASE, ttl: 1_000 })
  const ids = Array.from({ length: KEYS }, (_, i) => node.request(put(`key${i}`, 'v', LEASE)))
  cluster.until(() => ids.every(id => node.results.has(id)))
  cluster.until(() => cluster.nodes.every(one => overlayBytes(one.state.overlay) === 0))
  return { cluster, node }
}

for (const [name, request] of [
  ['delete', deleteMany],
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
  const id = node.request(deleteMany)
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
      const { cluster, node } = filled(3, {
        snapshotEntries: 10,
        catchUpEntries: 5,
        snapshotChunkBytes: 50_000,
      })
      const member = cluster.nodes.find(one => one !== node)!
      member.kill()
      cluster.run(1_000)
      for (let round = 0; round < 40; round++) cluster.ask(node, put('key0', `${round}`))
      cluster.run(100)
      member.restart()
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
      t.equal(shard()!.machine.shard!.keys, KEYS)
    },
  )

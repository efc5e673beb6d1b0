import t from 'tap'
import { encodeShardCommand, LEVEL, utf8, type ShardCommand } from '@kvorum/model'
import { levelInUse } from '#src/state/membership.js'
import { merge, metaOf, reshape, split } from './merges.js'
import { MiniCluster, type MiniNode, type MiniOptions } from './miniCluster.js'
import { put, reply } from './requests.js'
import { revisionOf, write } from './threeShards.js'

/** What the quota counts of the halves of a split. */

const KEYS = 80
const VALUE = 'v'.repeat(1_000)
/** A key, its value, and the charge for a version. */
const KEY_BYTES = 3 + VALUE.length + 256
const BYTES = KEYS * KEY_BYTES

/** All keys are in the right half, and each half counts half of them. */
function unevenlySplit(quotaBytes: number, options: MiniOptions = {}): MiniCluster {
  const cluster = new MiniCluster({ maintenance: { quotaBytes }, ...options })
  for (let number = 10; number < 10 + KEYS; number++)
    reply(cluster.ask(cluster.nodes[0]!, put(`k${number}`, VALUE)))
  reshape(cluster, split('b'), 2)
  return cluster
}

const counted = (node: MiniNode): number[] =>
  metaOf(node)!.shards.shards.map(({ group }) => node.state.groups.get(group)!.machine.shard!.logicalBytes)

const total = (node: MiniNode): number => counted(node).reduce((sum, bytes) => sum + bytes, 0)

function deleteAll(cluster: MiniCluster): void {
  const node = cluster.nodes[0]!
  const range = { start: utf8('k'), end: null }
  const revision = revisionOf(cluster.ask(node, write({ kind: 'delete', range, prevKv: false })))
  reply(cluster.ask(node, { kind: 'compact', revision, physical: true }))
}

t.test('after an uneven split, deleting all keys frees the whole quota', async t => {
  const cluster = unevenlySplit(1.5 * BYTES)
  cluster.run(10_000)
  for (const node of cluster.nodes) t.strictSame(counted(node), [0, BYTES])
  deleteAll(cluster)
  cluster.run(1_000)
  for (const node of cluster.nodes) t.strictSame(counted(node), [0, 0])
})

t.test(
  'bytes that were left behind earlier are freed when they begin to matter, also after a merge',
  async t => {
    const cluster = unevenlySplit(2.5 * BYTES)
    const node = cluster.nodes[0]!
    deleteAll(cluster)
    const [left, right] = metaOf(node)!.shards.shards
    reshape(cluster, merge(left!.group, right!.group), 1)
    t.strictSame(counted(node), [BYTES / 2])
    for (let number = 10; number < 10 + KEYS; number++) reply(cluster.ask(node, put(`k${number}`, VALUE)))
    cluster.run(10_000)
    for (const each of cluster.nodes) t.strictSame(counted(each), [BYTES])
  },
)

t.test('a correction does not use up the quota while the other half still counts the same bytes', async t => {
  const quotaBytes = Math.round(1.25 * BYTES)
  const cluster = new MiniCluster({ maintenance: { quotaBytes } })
  const node = cluster.nodes[0]!
  for (let number = 10; number < 10 + KEYS; number++) reply(cluster.ask(node, put(`k${number}`, VALUE)))
  // The left half has all keys, and is read first.
  reply(cluster.ask(node, split('x')))
  let most = 0
  cluster.until(() => {
    most = Math.max(most, node.state.groups.size === 3 && counted(node).length === 2 ? total(node) : 0)
    return most > 0 && counted(node).join() === `${BYTES},0`
  }, 30_000)
  t.ok(most <= 0.9 * quotaBytes, `${most} of ${quotaBytes}`)
})

t.test('the level stays as it is below half of the quota, and beside an older member', async t => {
  const roomy = unevenlySplit(2.5 * BYTES)
  const mixed = unevenlySplit(1.5 * BYTES, { levels: [LEVEL, 7, LEVEL] })
  for (const cluster of [roomy, mixed]) {
    cluster.run(10_000)
    for (const node of cluster.nodes) {
      t.strictSame(counted(node), [BYTES / 2, BYTES / 2])
      t.ok(levelInUse(node.state) < 8)
    }
  }
})

t.test('a frozen shard ignores a correction: members absorb it from different places in its log', async t => {
  const cluster = unevenlySplit(1.5 * BYTES)
  cluster.run(10_000)
  const node = cluster.nodes[0]!
  const { group } = metaOf(node)!.shards.shards[1]!
  const apply = (command: ShardCommand): void => {
    reply(cluster.ask(node, { kind: 'transaction', group, command: encodeShardCommand(command) }))
    cluster.run(200)
  }
  apply({ kind: 'recount', bytes: -7 })
  t.strictSame(counted(node), [0, BYTES - 7])
  apply({ kind: 'freeze', compacted: 0 })
  apply({ kind: 'recount', bytes: 7 })
  t.strictSame(counted(node), [0, BYTES - 7])
})

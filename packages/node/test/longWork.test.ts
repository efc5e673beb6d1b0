import t from 'tap'
import { groupId, leaseId, LIMITS, rangeOp, utf8, type ClientRequest } from '@kvorum/model'
import { encodeMetaCommand } from '@kvorum/placement'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, leader, pairs, reply } from './requests.js'
import { puts, threeShards, write } from './threeShards.js'

/** Work that grows with the data is spread over turns, and ends when nobody waits for it. */

function askAll(node: MiniNode, requests: readonly ClientRequest[]): void {
  const ids = requests.map(request => node.request(request))
  node.cluster.until(() => ids.every(id => node.results.get(id)?.ok === true))
}

/** So many hundreds of keys behind each prefix. */
function fill(node: MiniNode, prefixes: readonly string[], hundreds: number): void {
  for (let batch = 0; batch < hundreds; batch++)
    askAll(
      node,
      prefixes.map(prefix => puts(...Array.from({ length: 100 }, (_, at) => `${prefix}${batch}/${at}`))),
    )
}

t.test('the sorted parts of several shards are merged in steps', async t => {
  const cluster = threeShards({ nodes: 1 })
  const node = cluster.nodes[0]!
  fill(node, ['a', 'k', 'z'], Math.floor(LIMITS.sortStepItems / 200))
  const all = pairs(cluster.ask(node, { kind: 'read', serializable: false, op: rangeOp(ALL) }))
  const modOf = (pair: string): number => Number(pair.split('@')[1])
  const op = rangeOp(ALL, { target: 'mod', order: 'descend' })
  const sorted = pairs(cluster.ask(node, { kind: 'read', serializable: false, op }))
  t.ok(sorted.join() === all.toSorted((a, b) => modOf(b) - modOf(a)).join())
  t.ok(node.pauses > 0, 'although no part is large')
})

t.test('a long list of leases is sorted in steps', async t => {
  const node = leader(new MiniCluster({ nodes: 1 }))
  const ids = Array.from({ length: LIMITS.sortStepItems + 1 }, (_, at) => leaseId(BigInt(at + 1)))
  askAll(
    node,
    ids.toReversed().map(id => ({ kind: 'leaseGrant', id, ttl: 600 })),
  )
  const listed = reply(node.cluster.ask(node, { kind: 'leaseList' }))
  t.ok(listed.kind === 'leases' && listed.ids.join() === ids.join())
  t.ok(node.pauses > 0)
})

t.test('the part of a transaction is not read on after its call has ended', async t => {
  const cluster = threeShards({ nodes: 1 })
  const node = cluster.nodes[0]!
  fill(node, ['a'], 20)
  cluster.run(1_000)
  node.storeDelay = 400
  const request = write({
    kind: 'txn',
    compares: [],
    success: [rangeOp(ALL), { kind: 'delete', range: { start: utf8('z'), end: null }, prevKv: false }],
    failure: [],
  })
  t.notOk(cluster.ask(node, request, 2_500).ok)
  cluster.until(() => node.state.calls.open === 0)
  cluster.run(2 * node.storeDelay)
  t.equal(node.state.tasks.size, 0)
})

t.test('the more users there are, the fewer changes of them does a turn apply', async t => {
  const node = leader(new MiniCluster({ nodes: 1 }))
  const users = (): number => node.state.groups.get(groupId(0))!.machine.meta!.auth.users.size
  const add = (at: number): ClientRequest => ({
    kind: 'meta',
    command: encodeMetaCommand({
      kind: 'auth',
      command: { kind: 'userAdd', name: `user${at}`, password: utf8('hash') },
    }),
  })
  const USERS = 800
  for (let at = 0; at < USERS; at++) node.request(add(at))
  let mostCopied = 0
  let before = 0
  node.cluster.until(() => {
    mostCopied = Math.max(mostCopied, (users() - before) * before)
    before = users()
    return before === USERS
  })
  t.ok(mostCopied < 30_000, `${mostCopied} users copied in one turn`)
})

for (const [name, start] of Object.entries({
  'one shard': () => new MiniCluster({ nodes: 1 }),
  'three shards': () => threeShards({ nodes: 1 }),
}))
  t.test(`${name}: a hash that nobody waits for ends, and makes room for the next`, async t => {
    const node = leader(start())
    fill(node, ['a'], 10)
    node.cluster.run(1_000)
    node.storeDelay = 100
    t.notOk(node.cluster.ask(node, { kind: 'hashKv', revision: 0 }, 150).ok)
    t.equal(node.state.hashes, 1)
    node.cluster.run(node.storeDelay)
    t.equal(node.state.hashes, 0)
  })

import { groupId, LIMITS, prefixRange, toKeyString, utf8 } from '@kvorum/model'
import { statusOf, type NodeLimits } from '@kvorum/node'
import { META_ROW } from '@kvorum/placement'
import t from 'tap'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, leader, pairs, put } from './requests.js'
import { ledBy, locks, puts, threeShards, write } from './threeShards.js'
import { isCreated, PLAIN, seen, told, watch } from './watching.js'

/** A replica whose rows are damaged fills itself from the others; nobody has to do anything. */

const SHARD = groupId(1)
const KEYS = 20

function filled(limits: Partial<NodeLimits> = {}): MiniCluster {
  const cluster = new MiniCluster({ limits })
  const first = leader(cluster)
  for (let i = 0; i < KEYS; i++) cluster.ask(first, put(`k${i}`, 'value'))
  for (const node of cluster.nodes) settled(cluster, node)
  return cluster
}

const settled = (cluster: MiniCluster, node: MiniNode): void =>
  cluster.until(() => node.state.overlay.activeBytes === 0 && node.state.flushing.out === null)

/** One byte of a row changes on disk. */
function damage(node: MiniNode, key: Uint8Array): void {
  const row = node.rows.get(toKeyString(key))!
  const value = Buffer.from(row.value)
  value[value.length - 1]! ^= 1
  node.rows.set(toKeyString(key), { key, value })
}

const rowOf = (key: string): Uint8Array => Buffer.concat([Buffer.from('C'), utf8(key), Buffer.of(0, 1)])
const shardOf = (node: MiniNode) => node.state.groups.get(SHARD)!
const isWhole = ({ state: { groups } }: MiniNode): boolean =>
  groups.size === 2 &&
  [...groups.values()].every(
    ({ quarantined, machine, raft }) =>
      quarantined === null && !machine.installing && (raft?.leader ?? 0) !== 0,
  )

t.test('a damaged row of a follower, and of the leader', async t => {
  for (const victim of ['follower', 'leader'] as const) {
    const cluster = filled()
    const first = leader(cluster)
    const node = victim === 'leader' ? first : cluster.nodes.find(each => each !== first)!
    damage(node, rowOf('k3'))
    node.request(get(ALL, true))
    cluster.until(() => shardOf(node).quarantined !== null)
    cluster.until(() => isWhole(node))
    t.equal(pairs(cluster.ask(node, get(ALL, true))).length, KEYS, victim)
  }
})

t.test('a repair from an older snapshot does not make serializable reads go back', async t => {
  const cluster = filled({ flushAfterMs: 3_000 })
  const node = cluster.nodes.find(each => each !== leader(cluster))!
  const range = prefixRange(utf8('k1'))
  cluster.ask(node, write({ kind: 'delete', range, prevKv: false }))
  cluster.run(200)
  t.strictSame(pairs(cluster.ask(node, get(range, true))), [])
  const { applied } = shardOf(node).machine
  damage(node, rowOf('k3'))
  node.request(get(ALL, true))
  cluster.until(() => shardOf(node).quarantined !== null)
  node.storeDelay = 10
  cluster.until(() => isWhole(node))
  t.ok(shardOf(node).machine.applied < applied, "the leader's store did not have the last write")
  t.strictSame(pairs(cluster.ask(node, get(range, true))), [])
})

/** What is done to the rows of a node that is down. */
const damages: Record<string, (node: MiniNode) => void> = {
  'the row of the shard is damaged': node => damage(node, groupRow('M')),
  'the row of the shard is missing': node => node.rows.delete(toKeyString(groupRow('M'))),
  'the row of the members is damaged': node => {
    const row = node.rows.get(toKeyString(META_ROW))!
    node.rows.set(toKeyString(META_ROW), { ...row, value: row.value.subarray(0, 20) })
  },
  'the row of the members is missing': node => node.rows.delete(toKeyString(META_ROW)),
  'all rows are gone': node => node.rows.clear(),
}
const groupRow = (row: string): Uint8Array =>
  Buffer.concat([Buffer.from('G'), Buffer.of(0, 0, 0, 1), Buffer.from(row)])

for (const purged of [false, true])
  for (const [what, act] of Object.entries(damages))
    t.test(`found at a start: ${what}${purged ? ', and the log has been purged' : ''}`, async t => {
      const cluster = filled(purged ? { snapshotEntries: 5, catchUpEntries: 2 } : {})
      const first = leader(cluster)
      const node = cluster.nodes.find(each => each !== first)!
      node.kill()
      act(node)
      node.restart()
      cluster.ask(first, put('later', 'value'))
      cluster.until(() => isWhole(node))
      cluster.until(() => shardOf(node).machine.applied === shardOf(first).machine.applied)
      t.equal(pairs(cluster.ask(node, get(ALL, true))).length, KEYS + 1)
      for (const each of [node, first]) settled(cluster, each)
      t.same([...node.rows.keys()].sort(), [...first.rows.keys()].sort())
    })

t.test(
  'rows that are missing without a trace are looked for where nothing proves that they are there',
  async t => {
    const cluster = filled()
    const node = cluster.nodes.find(each => each !== leader(cluster))!
    node.kill()
    const history = [...node.rows.keys()].filter(key => key.startsWith('H'))
    for (const key of [history[7]!, toKeyString(rowOf('k7'))]) node.rows.delete(key)
    node.storeInDoubt = true
    const found = (): number => node.notes.filter(text => /is damaged on this node/.test(text)).length
    for (const times of [1, 2]) {
      node.restart()
      cluster.until(() => found() === times)
      t.ok(node.storeInDoubt, 'also by the next start, where this one ends before a snapshot has come')
      if (times === 1) node.kill()
    }
    cluster.until(() => isWhole(node))
    cluster.ask(leader(cluster), put('k0', 'value'))
    cluster.until(() => !node.storeInDoubt)
    t.equal(pairs(cluster.ask(node, get(ALL, true))).length, KEYS)
  },
)

t.test('a row that is damaged is not sent on: whoever has it finds it out', async t => {
  const cluster = filled()
  const first = leader(cluster)
  const [one, other] = cluster.nodes.filter(node => node !== first)
  damage(first, rowOf('k5'))
  damage(one!, rowOf('k3'))
  one!.request(get(ALL, true))
  cluster.until(() => first.notes.some(text => /is damaged on this node/.test(text)))
  cluster.until(() => cluster.nodes.every(isWhole))
  for (const node of [first, one!, other!]) t.equal(pairs(cluster.ask(node, get(ALL, true))).length, KEYS)
})

t.test('a disk that damages rows again and again is given up', async t => {
  const cluster = filled()
  const node = cluster.nodes.find(each => each !== leader(cluster))!
  for (let i = 0; i < LIMITS.repairsMax; i++) {
    damage(node, rowOf('k3'))
    node.request(get(ALL, true))
    cluster.until(() => !isWhole(node))
    cluster.until(() => isWhole(node))
    settled(cluster, node)
  }
  damage(node, rowOf('k3'))
  node.request(get(ALL, true))
  cluster.until(() => node.notes.some(text => /damaged repeatedly/.test(text)))
  cluster.run(5_000)
  t.notOk(isWhole(node))
  t.match(cluster.ask(node, get(ALL, true)), { ok: false, error: { code: 'quarantined' } })
  t.equal(pairs(cluster.ask(leader(cluster), get(ALL))).length, KEYS, 'the others serve')
})

const UNSERVED = { kind: 'canceled', reason: 'etcdserver: no leader' }

for (const [name, start] of [
  ['one shard', () => filled()],
  ['three shards', () => threeShards()],
] as const) {
  t.test(`${name}: watches wait for a repair, and end when there will be none`, async t => {
    const cluster = start()
    const first = leader(cluster)
    const node = cluster.nodes.find(each => each !== first)!
    watch(node, 1)
    cluster.run(100)
    for (let id = 2; id < 2 + LIMITS.repairsMax; id++) {
      node.put({ kind: 'logDamaged', group: SHARD, problem: 'a test' })
      watch(node, id)
      cluster.run(2_000)
    }
    cluster.ask(first, put('a', 'after'))
    cluster.run(200)
    for (const id of [1, 2]) t.match(seen(node, id), [/a=after/])
    node.put({ kind: 'logDamaged', group: SHARD, problem: 'a test' })
    watch(node, 99)
    cluster.run(200)
    for (const id of [1, 2]) t.match(told(node, id).at(-1), UNSERVED)
    t.match(
      node.watched.find(({ kind }) => kind === 'refused'),
      { reason: UNSERVED.reason },
    )
  })
}

t.test('a watch ends if nobody has the data for a repair', async t => {
  const cluster = new MiniCluster({ nodes: 1 })
  const node = leader(cluster)
  cluster.ask(node, put('k', 'value'))
  settled(cluster, node)
  watch(node, 1)
  damage(node, rowOf('k'))
  node.request(get(ALL, true))
  cluster.run(LIMITS.unfilledMs + 1_000)
  t.match(told(node, 1), [{ kind: 'created' }, UNSERVED])
})

/** The node has begun to repair its replica, and is then cut off from the others. */
function loseDonor(cluster: MiniCluster, node: MiniNode): void {
  node.put({ kind: 'logDamaged', group: SHARD, problem: 'a test' })
  cluster.until(() => shardOf(node).installing !== null)
  cluster.isLost = (_, to, from) => to === node.id || from === node.id
}

const UNFILLED_MS = LIMITS.snapshotSilenceMs + LIMITS.unfilledMs + 1_000

for (const [name, start] of [
  ['one shard', () => filled()],
  ['three shards', () => threeShards()],
] as const)
  t.test(`${name}: watches end if a repair loses the member that sends the data`, async t => {
    const cluster = start()
    const node = cluster.nodes.find(each => each !== leader(cluster))!
    watch(node, 1)
    cluster.until(() => isCreated(node, 1))
    loseDonor(cluster, node)
    watch(node, 2)
    cluster.run(LIMITS.unfilledMs - 1_000)
    t.match(node.watched.at(-1), { kind: 'created', watchId: 1 }, 'another member may still take over')
    cluster.run(UNFILLED_MS)
    t.match(told(node, 1), [{ kind: 'created' }, UNSERVED])
    t.match(node.watched.at(-1), { kind: 'refused', reason: UNSERVED.reason })

    cluster.isLost = () => false
    cluster.until(() => node.state.counters.snapshotsInstalled > 0)
    watch(node, 3)
    cluster.run(2_000)
    cluster.ask(leader(cluster), put('a', 'after'))
    cluster.run(200)
    t.match(seen(node, 3), [/a=after/], 'it serves watches again after a repair')
  })

t.test('a repair without a sender holds up the other watches of a stream only for a while', async t => {
  const cluster = threeShards()
  const node = cluster.nodes.find(each => each !== leader(cluster))!
  loseDonor(cluster, node)
  for (const key of ['a', 'z']) {
    node.watch(1, { kind: 'create', create: { ...PLAIN, range: prefixRange(utf8(key)) } })
    cluster.run(500)
  }
  t.strictSame(node.watched, [], 'clients match the responses to their requests by order')
  cluster.run(UNFILLED_MS)
  t.match(node.watched, [{ kind: 'refused', reason: UNSERVED.reason }, { kind: 'created' }])
})

t.test('where nobody has the data it is not served, and the log says what to do', async t => {
  const cluster = new MiniCluster({ nodes: 1 })
  const [node] = cluster.nodes
  cluster.until(() => cluster.leaderOf(1) !== undefined)
  cluster.ask(node!, put('k', 'value'))
  settled(cluster, node!)
  node!.kill()
  damage(node!, groupRow('M'))
  node!.restart()
  t.match(cluster.ask(node!, get(ALL, true)), { ok: false, error: { code: 'quarantined' } })
  cluster.run(LIMITS.unfilledMs + 1_000)
  t.equal(node!.notes.filter(text => /kvorum snapshot restore/.test(text)).length, 1)
  t.match(statusOf(node!.state, () => 0).problems, [/damaged|corrupt/])
  t.match(cluster.ask(node!, get(ALL, true)), { ok: false, error: { code: 'quarantined' } })
  t.equal(node!.rows.has(toKeyString(rowOf('k'))), true, 'what is there stays for whoever looks at it')
})

t.test('a transaction that meets a damaged row stops only the replica with that row', async t => {
  const cluster = threeShards()
  const [first, node] = cluster.nodes as [MiniNode, MiniNode]
  ledBy(cluster, first)
  cluster.ask(first, puts('a', 'k'))
  cluster.until(() => locks(cluster) === 0)
  settled(cluster, node)
  // The restart empties its row cache.
  node.kill()
  node.restart()
  cluster.ask(node, get(ALL))
  damage(node, rowOf('k'))
  t.ok(cluster.ask(first, puts('a', 'k')).ok)
  cluster.until(() => node.state.counters.snapshotsInstalled > 0)
  t.equal(node.notes.filter(text => /is damaged on this node/.test(text)).length, 1)
})

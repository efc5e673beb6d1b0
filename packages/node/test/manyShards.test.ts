import t from 'tap'
import {
  groupId,
  LEVEL,
  META_GROUP,
  nodeId,
  pointRange,
  rangeOp,
  successor,
  toKeyString,
  utf8,
  type ClientRequest,
} from '@kvorum/model'
import { joinAnswer } from '@kvorum/node'
import {
  decodeMetaRow,
  encodeMetaCommand,
  encodeMetaState,
  META_ROW,
  NO_INCARNATION,
  rangesBetween,
  wantedNodes,
  type MetaCommand,
} from '@kvorum/placement'
import { metaOf } from './merges.js'
import { MiniCluster, type MiniNode, type MiniOptions } from './miniCluster.js'
import { ALL, put, reply } from './requests.js'
import { puts, revisionOf } from './threeShards.js'
import { seen, watch } from './watching.js'

/** What a turn does must not grow with the square of the shards, nor with the shards for each request or entry. */

const HEARTBEAT = 10

const key = (n: number): string => `k${String(n).padStart(4, '0')}`
const meta = (command: MetaCommand): ClientRequest => ({ kind: 'meta', command: encodeMetaCommand(command) })

function clusterOf(shards: number, options: MiniOptions = {}): MiniCluster {
  const ranges = rangesBetween(Array.from({ length: shards - 1 }, (_, i) => utf8(key(i + 1))))
  const cluster = new MiniCluster({ ranges, oracle: true, ...options })
  cluster.run(15 * HEARTBEAT)
  return cluster
}

/** By how much `count` grows at most in one turn of the node, from now on. */
function mostInTurn(node: MiniNode, count: () => number): () => number {
  const step = node.step.bind(node)
  let most = 0
  node.step = () => {
    const before = count()
    step()
    most = Math.max(most, count() - before)
  }
  return () => most
}

/** How often the field is read from now on. */
function readsOf<Owner extends object>(owner: Owner, field: keyof Owner): () => number {
  let value = owner[field]
  let reads = 0
  Object.defineProperty(owner, field, {
    get: () => {
      reads++
      return value
    },
    set: (next: typeof value) => {
      value = next
    },
  })
  return () => reads
}

/** How often one turn goes through all groups of the node at most. */
const walksInTurn = (node: MiniNode): (() => number) => mostInTurn(node, readsOf(node.state.groups, 'values'))

t.test('entries of the meta group that are applied together write its row once', async t => {
  const cluster = clusterOf(40, { replicas: 3 })
  const leader = cluster.leaderOf(META_GROUP)!
  const written = mostInTurn(leader, () => leader.state.overlay.activeBytes)
  const before = metaOf(leader)!.applied
  for (let i = 0; i < 50; i++) leader.request(meta({ kind: 'drainNode', node: leader.id, drain: false }))
  cluster.until(() => metaOf(leader)!.applied >= before + 50)
  t.ok(written() < 2 * encodeMetaState(metaOf(leader)!).length, `${written()} bytes in a turn`)
  const stored = (): Uint8Array | undefined => leader.rows.get(toKeyString(META_ROW))?.value
  cluster.until(() => stored() !== undefined && decodeMetaRow(stored()!).applied >= before + 50)
  t.same(stored(), encodeMetaState(metaOf(leader)!), 'as the last entry left it')
})

t.test('a turn applies fewer changes of shards where there are many', async t => {
  const cluster = clusterOf(100, { replicas: 3 })
  const leader = cluster.leaderOf(META_GROUP)!
  const applied = mostInTurn(leader, () => metaOf(leader)!.applied)
  const group = groupId(5)
  const nodes = wantedNodes(metaOf(leader)!, group)
  const command = meta({ kind: 'placeShard', group, before: nodes, nodes, override: true })
  const ids = Array.from({ length: 300 }, () => leader.request(command))
  cluster.until(() => ids.every(id => leader.results.get(id)?.ok === true))
  t.ok(applied() <= 150, `${applied()} entries in a turn`)
})

t.test('the answers to many commands of the meta group share one look at the shards', async t => {
  const cluster = clusterOf(20)
  const leader = cluster.leaderOf(META_GROUP)!
  const looks = mostInTurn(leader, readsOf(leader.state.shards.shards[10]!, 'group'))
  const command = meta({ kind: 'drainNode', node: leader.id, drain: false })
  const ids = Array.from({ length: 50 }, () => leader.request(command))
  cluster.until(() => ids.every(id => leader.results.get(id)?.ok === true))
  t.ok(looks() < 10, `${looks()} looks in a turn`)
})

t.test('a new member does not go through all its groups for each snapshot that it is offered', async t => {
  const cluster = clusterOf(100)
  const leader = cluster.leaderOf(META_GROUP)!
  const peerUrls = ['http://n4']
  const node = nodeId(4n)
  reply(cluster.ask(leader, meta({ kind: 'addMember', node, peerUrls, learner: true, strict: false })))
  const newcomer = cluster.join(
    joinAnswer(leader.state, { peerUrls, incarnation: NO_INCARNATION, level: LEVEL }),
  )
  cluster.isLost = parcel => parcel.kind === 'snapshotPull' && parcel.group !== META_GROUP
  const walks = walksInTurn(newcomer)
  cluster.run(30 * HEARTBEAT)
  const waiting = [...newcomer.state.groups.values()].filter(({ waitingOffer }) => waitingOffer !== null)
  t.ok(waiting.length > 90)
  t.ok(walks() < 10, `${walks()} times in a turn`)
})

t.test('a member that is behind many splits does not go through all its groups for each', async t => {
  const cluster = clusterOf(2)
  const [leader, , behind] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cluster.isLost = parcel =>
    parcel.kind === 'raft' &&
    parcel.group === 2 &&
    parcel.message.kind === 'append' &&
    parcel.message.to === 3
  for (let left = 30; left > 0; left--) {
    reply(cluster.ask(leader, meta({ kind: 'splitShard', at: utf8(key(1 + left)), group: null })))
    cluster.until(() => metaOf(behind)!.shards.shards.length === 33 - left)
  }
  const walks = walksInTurn(behind)
  cluster.run(3 * HEARTBEAT)
  t.equal(behind.state.groups.size, 3, 'the shard that it has still holds the keys of the others')
  t.ok(walks() < 15, `${walks()} times in a turn`)
  cluster.isLost = () => false
  cluster.until(() => behind.state.groups.size === 33)
})

t.test('a put does not look at the logs of all shards that have written', async t => {
  const cluster = clusterOf(40, { limits: { snapshotEntries: 20, catchUpEntries: 5 } })
  const leader = cluster.leaderOf(META_GROUP)!
  for (let i = 0; i < 40; i++) leader.request(put(key(i), 'v'))
  cluster.run(3 * HEARTBEAT)
  const reads = readsOf(leader.state.groups.get(groupId(30))!, 'logBytes')
  for (let i = 0; i < 10; i++) reply(cluster.ask(leader, put(key(0), 'v')))
  t.ok(reads() < 10, `${reads()} looks`)
  for (let i = 0; i < 20; i++) leader.request(put(key(0), 'v'))
  cluster.run(5 * HEARTBEAT)
  t.ok(leader.state.groups.get(groupId(1))!.raft!.base.index > 20, 'a long log is still purged soon')
})

t.test('members that were removed long ago cost an idle member no walk through all groups', async t => {
  const cluster = clusterOf(40)
  const leader = cluster.leaderOf(META_GROUP)!
  for (let id = 11n; id <= 30n; id++) {
    const added = { node: nodeId(id), peerUrls: [`http://n${id}`], learner: true, strict: false }
    reply(cluster.ask(leader, meta({ kind: 'addMember', ...added })))
    reply(cluster.ask(leader, meta({ kind: 'removeMember', node: added.node, strict: false })))
  }
  cluster.run(3 * HEARTBEAT)
  const walks = walksInTurn(leader)
  cluster.run(3 * HEARTBEAT)
  t.ok(walks() < 15, `${walks()} times in a turn`)
})

t.test('the duties visit a shard at rest only with its share, and at once when it has work', async t => {
  const cluster = clusterOf(39)
  cluster.run(15 * HEARTBEAT)
  const leader = cluster.leaderOf(7)!
  const shards = [...leader.state.groups.values()].filter(({ id }) => id !== META_GROUP)
  const visits = readsOf(shards[6]!, 'orphans')
  cluster.run(30 * HEARTBEAT)
  t.equal(visits(), 3)

  const { revision } = leader.state.groups.get(groupId(7))!.machine.shard!
  reply(cluster.ask(leader, put(key(6), 'v')))
  cluster.run(HEARTBEAT)
  t.ok(visits() > 3, 'after a write')

  reply(cluster.ask(leader, meta({ kind: 'compact', revision: revision + 1 })))
  cluster.run(3 * HEARTBEAT)
  t.ok(
    shards.every(({ machine }) => machine.shard!.compactRevision === revision + 1),
    'all follow a compaction that only the meta group knows of',
  )

  cluster.run(3 * HEARTBEAT)
  leader.put({ kind: 'drain' })
  cluster.run(2 * HEARTBEAT)
  t.notOk(
    shards.some(({ raft }) => raft!.role === 'leader'),
    'a member that stops hands all of them over',
  )
})

/** Reads all keys page by page, as the edge does, with a write before each page. */
function scan(cluster: MiniCluster, node: MiniNode, serializable: boolean): string[] {
  const found: string[] = []
  for (let start = ALL.start, revision = 0; ;) {
    reply(cluster.ask(node, put('a', 'v')))
    const op = rangeOp({ start, end: null }, { revision })
    const result = cluster.ask(node, { kind: 'read', op, serializable, pageBytes: 1_000 })
    const answer = reply(result)
    if (answer.kind !== 'op' || answer.op.kind !== 'range') throw new Error('not a range')
    const { kvs, more } = answer.op
    found.push(...kvs.map(kv => toKeyString(kv.key)))
    if (!more) return found
    start = successor(kvs.at(-1)!.key)
    revision ||= revisionOf(result)
  }
}

const readRounds = ({ nodes }: MiniCluster): number =>
  nodes.reduce((sum, { state }) => sum + state.counters.readRounds, 0)

for (const [kind, serializable, options, roundsMax] of [
  ['serializable', true, {}, 150],
  ['linearizable', false, {}, 400],
  ['partly remote', true, { replicas: 2 }, 400],
] as const)
  t.test(`a page of a ${kind} range does not ask all the shards behind it`, async t => {
    const cluster = clusterOf(50, options)
    const node = cluster.nodes[0]!
    // With a run of empty shards, and more at the end.
    const keys = Array.from({ length: 44 }, (_, i) => key(i)).filter((_, i) => i < 30 || i > 40)
    reply(cluster.ask(node, puts(...keys)))
    const before = readRounds(cluster)
    t.same(scan(cluster, node, serializable), ['a', ...keys])
    t.ok(readRounds(cluster) - before < roundsMax, `${readRounds(cluster) - before} rounds`)
  })

t.test('a watch does not make every turn look at the hubs of all shards', async t => {
  const cluster = clusterOf(20)
  const node = cluster.nodes[0]!
  watch(node, 1, { range: pointRange(utf8(key(0))) })
  cluster.run(HEARTBEAT)
  const looks = readsOf(node.state.hub.shards.get(groupId(10))!, 'catchingUp')
  reply(cluster.ask(node, put(key(0), 'v')))
  cluster.until(() => seen(node, 1).length === 1)
  t.equal(looks(), 0)
})

for (const replicas of [3, 2])
  t.test(`turns for other keys do not go through the shards of a watch (${replicas} replicas)`, async t => {
    const cluster = clusterOf(20, { replicas })
    const node = cluster.nodes[0]!
    watch(node, 1, { range: { start: utf8(key(5)), end: null } })
    cluster.run(3 * HEARTBEAT)
    const [hub] = [...node.state.hub.merged.values(), ...node.state.hub.remote.hubs.values()]
    const { merging, remote } = hub!
    const looks =
      remote === null ? readsOf(merging!.watch.streams[3]!, 'events') : readsOf(remote.shards[3]!, 'promised')
    const { turns } = node
    for (let ms = 0; ms < 4 * HEARTBEAT; ms++) {
      node.request(put(key(0), 'v'))
      cluster.run(1)
    }
    t.equal(node.turns - turns, 4 * HEARTBEAT)
    t.ok(looks() <= 5, `${looks()} looks`)
    const revision = revisionOf(cluster.ask(node, put(key(9), 'v')))
    cluster.until(() => seen(node, 1).length > 0)
    t.same(seen(node, 1), [`${revision} ${key(9)}=v`])
  })

import { encodeShardCommand, groupId, utf8, type ClientRequest } from '@kvorum/model'
import { encodeMetaCommand, rangesBetween } from '@kvorum/placement'
import t from 'tap'
import { holdBack } from './heldBack.js'
import { split } from './merges.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, put, reply } from './requests.js'
import { ledBy, ledByFirst } from './threeShards.js'

/** Hashes and views of all shards of a node, at one revision. */

const SHARDS = rangesBetween(['g', 'p'].map(utf8))
const GROUPS = [1, 2, 3]
const KEYS = ['a', 'g', 'z', 'f', 'm', 'p']

function cluster(sharded: boolean): MiniCluster {
  const made = new MiniCluster(sharded ? { ranges: SHARDS, oracle: true } : {})
  const groups = sharded ? [0, ...GROUPS] : [0, 1]
  made.until(() => groups.every(group => made.leaderOf(group) !== undefined))
  return made
}

const remove = (key: string): ClientRequest => ({
  kind: 'write',
  ranges: [{ start: utf8(key), end: utf8(`${key}\0`) }],
  command: encodeShardCommand({
    kind: 'write',
    op: { kind: 'delete', range: { start: utf8(key), end: utf8(`${key}\0`) }, prevKv: false },
  }),
})

/** One after the other, so that revisions are given in this order; the last of them. */
function fill(made: MiniCluster): number {
  let revision = 0
  const say = (request: ClientRequest): void => {
    const result = made.ask(made.nodes[revision % 3]!, request)
    if (!result.ok) throw new Error(result.error.code)
    ;({ revision } = result.value.header)
  }
  for (let round = 0; round < 4; round++) for (const key of KEYS) say(put(key, `${round}`))
  say(remove('m'))
  say(remove('z'))
  return revision
}

function hashOf(made: MiniCluster, node: MiniNode, revision = 0): { hash: number; revision: number } {
  const answer = reply(made.ask(node, { kind: 'hashKv', revision }))
  if (answer.kind !== 'hashed') throw new Error(`answered ${answer.kind}`)
  return answer
}

t.test('all members hash all shards alike, and as a store of one shard with the same versions', async t => {
  const sharded = cluster(true)
  const last = fill(sharded)
  const whole = cluster(false)
  t.equal(fill(whole), last, 'both gave the same revisions')
  for (const revision of [0, 7, last]) {
    const hashes = sharded.nodes.map(node => hashOf(sharded, node, revision))
    const expected = hashOf(whole, whole.leaderOf(1)!, revision)
    for (const { hash, revision: at } of hashes)
      t.strictSame({ hash, at }, { hash: expected.hash, at: expected.revision })
  }
  const future = sharded.ask(sharded.nodes[0]!, { kind: 'hashKv', revision: last + 1 })
  t.equal(future.ok ? 'answered' : future.error.code, 'futureRevision')
  t.ok(sharded.nodes.every(({ state }) => state.hashes === 0 && state.standings.length === 0))
})

t.test('a member whose replica of one shard lags behind answers when it has caught up', async t => {
  const made = cluster(true)
  const lagging = made.nodes.find(node => [0, ...GROUPS].every(group => made.leaderOf(group) !== node))
  const node = lagging ?? made.nodes[2]!
  const before = hashOf(made, node)
  // Entries of group 2 reach this node's log; its store is slow to give the rows to apply them with.
  node.storeDelay = 50
  const written = made.ask(
    made.nodes.find(other => other !== node)!,
    put('m', 'new'),
  )
  const at = written.ok ? written.value.header.revision : 0
  const after = hashOf(made, node)
  t.ok(after.revision >= at, 'what was acknowledged before is in it')
  t.not(after.hash, before.hash)
})

t.test('a held view says up to which revision it is whole; of one shard it is whole anyway', async t => {
  for (const sharded of [true, false]) {
    const made = cluster(sharded)
    const last = fill(made)
    const node = made.nodes[1]!
    node.put({ kind: 'holdState', id: 1 })
    made.until(() => node.held.length > 0)
    const [held] = node.held
    t.ok(held!.view !== null)
    t.equal(held!.revision, sharded ? last : null)
    if (!sharded) continue
    for (const group of GROUPS) {
      const { flushing, groups } = node.state
      t.equal(flushing.flushed.get(groupId(group))!.applied, groups.get(groupId(group))!.machine.applied)
    }
  }
})

t.test('where the oracle cannot be reached, nothing is held or hashed', async t => {
  const made = cluster(true)
  const node = made.nodes[0]!
  for (const other of made.nodes) {
    made.cut.add(`${other.id}>${node.id}`)
    made.cut.add(`${node.id}>${other.id}`)
  }
  node.put({ kind: 'holdState', id: 1 })
  const result = made.ask(node, { kind: 'hashKv', revision: 0 }, 1_000)
  t.equal(result.ok, false)
  made.until(() => node.held.length > 0, 120_000)
  t.equal(node.held[0]!.view, null)
  made.cut.clear()
  made.until(() => made.leaderOf(0) !== undefined)
  t.equal(made.ask(node, get(ALL)).ok, true)
})

t.test(
  'a member that takes fewer requests at a time than there are shards is asked for all of them',
  async t => {
    const starts = Array.from({ length: 19 }, (_, i) => utf8(String.fromCharCode(98 + i)))
    const made = new MiniCluster({
      ranges: rangesBetween(starts),
      oracle: true,
      limits: { pendingRequestsMax: 8 },
    })
    made.until(() =>
      Array.from({ length: 21 }, (_, group) => group).every(group => made.leaderOf(group) !== undefined),
    )
    for (const key of KEYS) t.ok(made.ask(made.nodes[0]!, put(key, 'value')).ok, key)
    const [first, ...others] = made.nodes.map(node => hashOf(made, node).hash)
    t.strictSame(others, [first, first])
  },
)

t.test('hashes and views wait for a split that a member has yet to apply', async t => {
  const made = cluster(true)
  const last = fill(made)
  const node = made.nodes.find(each => each !== made.leaderOf(0) && each !== made.leaderOf(2))!
  const { hash } = hashOf(made, node, last)
  made.isLost = parcel =>
    parcel.kind === 'raft' &&
    parcel.group === 2 &&
    parcel.message.to === node.state.groups.get(groupId(2))!.replica
  const command = encodeMetaCommand({ kind: 'splitShard', at: utf8('k'), group: null })
  made.ask(made.leaderOf(0)!, { kind: 'meta', command })
  made.until(() => node.state.shards.shards.length === 4)
  t.notOk(node.state.groups.has(groupId(4)))
  const asked = node.request({ kind: 'hashKv', revision: last })
  node.put({ kind: 'holdState', id: 1 })
  made.run(500)
  made.isLost = () => false
  made.until(() => node.results.has(asked) && node.held.length > 0)
  t.match(reply(node.results.get(asked)!), { hash })
  t.not(node.held[0]!.view, null)
})

t.test('a hash begins again if a shard is split while it waits for another', async t => {
  const made = cluster(true)
  const last = fill(made)
  const leader = made.nodes[0]!
  const node = made.nodes[2]!
  ledBy(made, leader)
  const { hash } = hashOf(made, node, last)
  const { replica } = node.state.groups.get(groupId(1))!
  const withhold = (...groups: number[]): void => {
    made.isLost = parcel =>
      parcel.kind === 'raft' && groups.includes(parcel.group) && parcel.message.to === replica
  }
  withhold(1)
  made.ask(leader, put('a', 'later'))
  const asked = node.request({ kind: 'hashKv', revision: last })
  made.until(() => node.state.standings.length > 0)
  withhold(1, 2)
  const command = encodeMetaCommand({ kind: 'splitShard', at: utf8('k'), group: null })
  made.ask(leader, { kind: 'meta', command })
  made.until(() => node.state.shards.shards.length === 4)
  withhold(2)
  made.run(500)
  withhold()
  made.until(() => node.results.has(asked))
  t.match(reply(node.results.get(asked)!), { hash })
  t.equal(node.state.hashes, 0)
})

void t.test('a view accounts for a shard that was split off while it waited', async t => {
  const limits = { snapshotEntries: 20, catchUpEntries: 5 }
  const { cluster: made, leader, third } = ledByFirst({ replicas: 3, limits })
  made.isLost = (parcel, to) => to === third.id && parcel.kind === 'raft' && parcel.group === 2
  made.ask(leader, put('m', '1'))
  third.put({ kind: 'holdState', id: 1 })
  made.until(() => third.state.standings.length > 0)
  made.ask(leader, split('k'))
  for (let count = 0; count < 100; count++) made.ask(leader, put('i', '1'))
  made.isLost = () => false
  holdBack(made, parcel => parcel.kind === 'snapshotPull' && parcel.group === 4)
  made.until(() => third.held.length > 0)
  t.match(
    third.held[0]!.shards?.find(({ group }) => group === 4),
    { here: false },
  )
})

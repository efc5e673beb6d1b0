import t from 'tap'
import { groupId, LIMITS, META_GROUP, pointRange, utf8, type KeyRange } from '@kvorum/model'
import { encodeMetaCommand } from '@kvorum/placement'
import { NO_MAINTENANCE } from '#src/state/maintenance.js'
import type { Parcel } from '#src/state/types.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { get, leader, pairs, put } from './requests.js'

/** A member that is far behind, while the others go on. */

const SHORT_LOG = { snapshotEntries: 10, catchUpEntries: 5, flushAfterMs: 5 }
const FIRST = groupId(1)

const timesSaid = ({ notes }: MiniNode, start: string): number =>
  notes.filter(note => note.startsWith(start)).length

const shardsOf = ({ state }: MiniNode) => [...state.groups.values()].filter(({ id }) => id !== META_GROUP)

/** The member misses so many writes of each key that it needs snapshots. */
function leaveBehind(cluster: MiniCluster, member: MiniNode, keys: readonly string[]): MiniNode {
  const other = cluster.nodes.find(node => node !== member)!
  member.kill()
  cluster.run(1_000)
  for (let round = 0; round < 40; round++) for (const key of keys) cluster.ask(other, put(key, `${round}`))
  cluster.run(100)
  return other
}

function split(cluster: MiniCluster, node: MiniNode, at: string): void {
  const { length } = node.state.shards.shards
  const command = encodeMetaCommand({ kind: 'splitShard', at: utf8(at), group: null })
  cluster.ask(node, { kind: 'meta', command })
  cluster.until(() => node.state.groups.get(META_GROUP)!.machine.meta!.shards.shards.length > length)
}

t.test('the log is kept for a member while it receives a snapshot, and purged afterwards', async t => {
  const cluster = new MiniCluster({ limits: { ...SHORT_LOG, snapshotChunkBytes: 100 } })
  const first = leader(cluster)
  const member = cluster.nodes.find(node => node !== first)!
  leaveBehind(cluster, member, ['a', 'b', 'c'])
  member.restart()
  const write = (count: number): void => {
    for (let i = 0; i < count; i++) {
      first.request(put('busy', `${i}`))
      cluster.run(2)
    }
  }
  write(1_000)
  const [own, leading] = [member, first].map(node => node.state.groups.get(FIRST)!)
  t.equal(timesSaid(member, 'Installing a snapshot'), 1)
  t.ok(own!.machine.applied > leading!.machine.applied - 20, 'it has caught up under load')
  cluster.run(11_000)
  write(50)
  t.ok(leading!.raft!.base.index > leading!.machine.applied - 50, 'the log is short again')
})

t.test('a leader with a slow store sends smaller chunks, so that the member does not start over', async t => {
  const cluster = new MiniCluster({ limits: { ...SHORT_LOG, snapshotPageRowsMax: 1 } })
  const first = leader(cluster)
  const member = cluster.nodes.find(node => node !== first)!
  leaveBehind(cluster, member, ['a', 'b', 'c'])
  for (const node of cluster.nodes) if (node !== member) node.storeDelay = 200
  member.restart()
  const restartedAt = cluster.now
  cluster.until(() => timesSaid(member, 'Snapshot installed') === 1, 120_000)
  t.ok(cluster.now - restartedAt > 10_000, 'reading took longer than a member waits for one chunk')
  t.equal(timesSaid(member, 'Installing a snapshot'), 1)
  t.match(pairs(cluster.ask(member, get(pointRange(utf8('c')), true))), ['c=39@'])
})

t.test(
  'a member that restarts in the middle of a snapshot does not wait for the old one to expire',
  async t => {
    const cluster = new MiniCluster({
      limits: { ...SHORT_LOG, snapshotChunkBytes: 100, snapshotPageRowsMax: 1 },
    })
    const first = leader(cluster)
    const member = cluster.nodes.find(node => node !== first)!
    leaveBehind(cluster, member, ['a', 'b', 'c'])
    member.restart()
    cluster.until(() => (member.state.groups.get(FIRST)?.installing?.chunk ?? 0) >= 3)
    member.kill()
    member.restart()
    cluster.run(3_000)
    t.equal(timesSaid(member, 'Snapshot installed'), 1)
    t.match(pairs(cluster.ask(member, get(pointRange(utf8('c')), true))), ['c=39@'])
  },
)

t.test('many shards are filled a few at a time', async t => {
  const keys = 'abcdefghijkl'.split('')
  const ranges = keys.map((key, at): KeyRange => ({
    start: utf8(at === 0 ? '' : key),
    end: at + 1 < keys.length ? utf8(keys[at + 1]!) : null,
  }))
  const cluster = new MiniCluster({ ranges, oracle: true, limits: SHORT_LOG })
  const member = cluster.nodes[2]!
  cluster.run(1_000)
  leaveBehind(cluster, member, keys)
  member.restart()
  let most = 0
  cluster.until(() => {
    most = Math.max(most, shardsOf(member).filter(({ installing }) => installing !== null).length)
    return timesSaid(member, 'Snapshot installed') >= keys.length
  })
  t.equal(most, LIMITS.installsMax)
  for (const key of keys) t.match(pairs(cluster.ask(member, get(pointRange(utf8(key))))), [`${key}=39@`])
})

/** A member asks the leader for the first chunk of a snapshot, and all chunks are lost. */
function waitingForChunks(): { cluster: MiniCluster; first: MiniNode; member: MiniNode } {
  const cluster = new MiniCluster({ limits: SHORT_LOG })
  const first = leader(cluster)
  const member = cluster.nodes.find(node => node !== first)!
  leaveBehind(cluster, member, ['a'])
  cluster.isLost = ({ kind }) => kind === 'snapshotChunk'
  member.restart()
  cluster.until(() => member.state.groups.get(FIRST)?.installing?.phase === 'pulling')
  return { cluster, first, member }
}

t.test('a member does not wait ten seconds for the snapshot of a leader that has been replaced', async t => {
  const { cluster, first, member } = waitingForChunks()
  cluster.run(3_000)
  t.equal(timesSaid(member, 'Installing a snapshot'), 1, 'a slow leader is waited for')
  first.kill()
  cluster.isLost = () => false
  cluster.run(2_000)
  t.equal(timesSaid(member, 'Snapshot installed'), 1)
})

t.test('an install that ends before its first rows does not clear the store again', async t => {
  const { cluster, member } = waitingForChunks()
  // From here on any scan would take for ever.
  member.storeDelay = 1_000_000
  cluster.until(() => timesSaid(member, 'Installing a snapshot') === 2, 20_000)
  cluster.run(50)
  t.equal(member.state.groups.get(FIRST)!.installing?.phase, 'pulling')
  member.storeDelay = 1
  cluster.isLost = () => false
  cluster.until(() => timesSaid(member, 'Snapshot installed') === 1, 20_000)
  t.match(pairs(cluster.ask(member, get(pointRange(utf8('a')), true))), ['a=39@'])
})

t.test('a member that still lacks a new shard serves its keys, and can have it split', async t => {
  const cluster = new MiniCluster({ oracle: true, limits: SHORT_LOG })
  cluster.until(() => [0, 1].every(group => cluster.leaderOf(group) !== undefined))
  const member = cluster.nodes.find(node => node !== cluster.leaderOf(0) && node !== cluster.leaderOf(1))!
  const other = leaveBehind(cluster, member, ['a'])
  split(cluster, other, 'm')
  cluster.isLost = (parcel: Parcel) => parcel.kind === 'snapshotPull' && parcel.group === FIRST
  member.restart()
  cluster.until(() => member.state.shards.shards.length === 2)
  t.ok(cluster.ask(cluster.leaderOf(0)!, { kind: 'moveLeader', to: member.id, group: META_GROUP }).ok)
  t.ok(cluster.ask(member, put('x', 'new')).ok)
  t.match(pairs(cluster.ask(member, get(pointRange(utf8('x'))))), ['x=new@'])
  split(cluster, member, 't')
  t.equal(shardsOf(member).length, 1, 'all that without a replica')
  cluster.isLost = () => false
  cluster.until(() => shardsOf(member).filter(({ machine }) => !machine.installing).length === 3, 30_000)
  t.match(pairs(cluster.ask(member, get(pointRange(utf8('x')), true))), ['x=new@'])
})

t.test(
  'a replica that waits for its snapshot has nothing to compare, so its member asks the leader',
  async t => {
    const maintenance = { corruptCheck: { ...NO_MAINTENANCE.corruptCheck, atStart: true } }
    const cluster = new MiniCluster({ oracle: true, limits: SHORT_LOG, maintenance })
    cluster.until(() => [0, 1].every(group => cluster.leaderOf(group) !== undefined))
    const member = cluster.nodes.find(node => node !== cluster.leaderOf(0) && node !== cluster.leaderOf(1))!
    leaveBehind(cluster, member, ['a'])
    const isHash = (parcel: Parcel): boolean => parcel.kind === 'request' && parcel.request.kind === 'hashKv'
    cluster.isLost = parcel => isHash(parcel) || (parcel.kind === 'snapshotPull' && parcel.group === FIRST)
    member.restart()
    cluster.until(() => member.state.groups.get(FIRST)?.machine.installing === true)
    t.ok(cluster.ask(cluster.leaderOf(0)!, { kind: 'moveLeader', to: member.id, group: META_GROUP }).ok)
    // It takes a snapshot from behind the split only when the map has that split, which it must carry out itself.
    split(cluster, member, 'm')
    t.match(pairs(cluster.ask(member, get(pointRange(utf8('a'))))), ['a=39@'])
    t.equal(member.state.groups.get(FIRST)!.checking.trusted, false)
    cluster.isLost = () => false
    cluster.until(() => shardsOf(member).filter(({ checking }) => checking.trusted).length === 2, 30_000)
    t.match(pairs(cluster.ask(member, get(pointRange(utf8('a')), true))), ['a=39@'])
  },
)

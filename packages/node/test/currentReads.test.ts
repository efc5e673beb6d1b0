import t from 'tap'
import { groupId, pointRange, utf8, type ClientRequest, type ClientResult, type RangeOp } from '@kvorum/model'
import { encodeMetaCommand, type AuthCommand } from '@kvorum/placement'
import type { Parcel } from '#src/state/types.js'
import type { MiniCluster, MiniNode, MiniOptions } from './miniCluster.js'
import { ALL, get, pairs, put } from './requests.js'
import { heldLocks, ledBy, revisionOf, threeShards, write } from './threeShards.js'

/** Linearizable reads of several shards, at a node that leads nothing. */

const getOne = (key: string): ClientRequest => get(pointRange(utf8(key)))
const outcome = (result: ClientResult): string => (result.ok ? 'done' : result.error.code)

interface Steady {
  readonly cluster: MiniCluster
  readonly leader: MiniNode
  readonly reader: MiniNode
}

/** The reader has promises for the newest revision. */
function steady(options: MiniOptions = {}): Steady {
  const cluster = threeShards(options)
  const [leader, reader] = cluster.nodes as [MiniNode, MiniNode]
  ledBy(cluster, leader)
  for (const key of ['a', 'a', 'k', 'x']) cluster.ask(leader, put(key, '1'))
  for (let round = 0; round < 3; round++) cluster.ask(reader, get(ALL))
  return { cluster, leader, reader }
}

/** Which kinds of requests members send each other from now on. */
function listen(cluster: MiniCluster): string[] {
  const kinds: string[] = []
  cluster.isLost = parcel => {
    if (parcel.kind === 'request') kinds.push(parcel.request.kind)
    return false
  }
  return kinds
}

/** The node gets no more entries of these groups, and goes on hearing their leaders. */
function fallBehind(node: MiniNode, groups: readonly number[]): void {
  const isEntry = (parcel: Parcel): boolean =>
    parcel.kind === 'raft' && parcel.message.kind === 'append' && groups.includes(parcel.group)
  const take = node.put.bind(node)
  node.put = (input, delay) =>
    take(
      input.kind === 'parcels' ? { ...input, parcels: input.parcels.filter(one => !isEntry(one)) } : input,
      delay,
    )
}

void t.test(
  'while nothing is written, reads of one turn need one question to the oracle, and no other',
  async t => {
    const { cluster, reader } = steady()
    const asked = listen(cluster)
    const ids = [getOne('a'), getOne('k'), getOne('none'), get(ALL)].map(read => reader.request(read))
    cluster.until(() => ids.every(id => reader.results.has(id)))
    t.strictSame(asked, ['oracle'])
    t.strictSame(
      ids.map(id => pairs(reader.results.get(id)!).length),
      [1, 1, 0, 3],
    )
  },
)

void t.test('a read sees what was acknowledged elsewhere just before, or is not answered', async t => {
  const { cluster, leader, reader } = steady()
  const revision = revisionOf(cluster.ask(leader, put('a', '2')))
  t.strictSame(pairs(cluster.ask(reader, getOne('a'))), [`a=2@${revision}`])
  for (let round = 0; round < 3; round++) cluster.ask(reader, getOne('a'))
  fallBehind(reader, [1])
  cluster.ask(leader, put('a', '3'))
  for (let round = 0; round < 3; round++) t.equal(outcome(cluster.ask(reader, getOne('a'), 100)), 'timeout')
})

void t.test('after a write that the reader lacks, reads of one shard ask its leader together', async t => {
  const { cluster, leader, reader } = steady()
  fallBehind(reader, [3])
  const revision = revisionOf(cluster.ask(leader, put('x', '2')))
  const asked = listen(cluster)
  const ids = ['a', 'b', 'c'].map(key => reader.request(getOne(key)))
  cluster.until(() => ids.every(id => reader.results.has(id)))
  t.strictSame(asked, ['oracle', 'resolve'])
  t.ok(ids.every(id => revisionOf(reader.results.get(id)!) === revision))
})

void t.test('each asks by itself if they get no answer', async t => {
  const { cluster, leader, reader } = steady()
  fallBehind(reader, [3])
  cluster.ask(leader, put('x', '2'))
  cluster.isLost = parcel =>
    parcel.kind === 'request' && parcel.request.kind === 'resolve' && parcel.request.ranges.length > 1
  const ids = ['a', 'b'].map(key => reader.request(getOne(key)))
  cluster.until(() => ids.every(id => reader.results.has(id)))
  t.strictSame(
    ids.map(id => pairs(reader.results.get(id)!).length),
    [1, 0],
  )
})

void t.test('locks on other keys of its shard do not hold it up', async t => {
  // The locks of the killed coordinator have to outlast the reads.
  const { cluster, leader, reader } = steady({ limits: { lostPeerWaitMs: Infinity } })
  const coordinator = cluster.nodes[2]!
  const success = ['b', 'y'].map(
    key => ({ kind: 'delete', range: pointRange(utf8(key)), prevKv: false }) as const,
  )
  coordinator.request(write({ kind: 'txn', compares: [], success, failure: [] }))
  cluster.until(() => heldLocks(cluster) > 0)
  coordinator.kill()
  cluster.ask(leader, put('k', '2'))
  for (let round = 0; round < 4; round++) {
    reader.request(getOne('b'))
    t.equal(pairs(cluster.ask(reader, getOne('a'), 50)).length, 1)
  }
  t.ok(
    reader.state.groups.get(groupId(1))!.machine.revisions.transactions.prepared.length > 0,
    'they are still held',
  )
})

const change = (command: AuthCommand): ClientRequest => ({
  kind: 'meta',
  command: encodeMetaCommand({ kind: 'auth', command }),
})

const ENABLE_AUTH = [
  change({ kind: 'userAdd', name: 'root', password: utf8('hash') }),
  change({ kind: 'userGrantRole', name: 'root', role: 'root' }),
  change({ kind: 'enable' }),
]

const atRevision = (revision: number): ClientRequest => ({
  kind: 'read',
  op: { ...(getOne('a') as { op: RangeOp }).op, revision },
  serializable: false,
})

for (const [behind, groups] of [
  ['its shard', [1]],
  ['its shard and the meta group', [0, 1]],
] as const) {
  void t.test(`a replica that is behind in ${behind} does not serve what was forbidden since`, async t => {
    const changes: readonly (readonly [string, (leader: MiniNode) => ClientRequest[], ClientRequest])[] = [
      ['by authentication', () => ENABLE_AUTH, getOne('a')],
      ['by a compaction', () => [{ kind: 'compact', revision: 4, physical: false }], atRevision(2)],
      [
        'by an alarm',
        ({ id }) => [{ kind: 'alarm', change: 'raise', member: id, alarm: 'corrupt' }],
        getOne('a'),
      ],
    ]
    for (const [how, requests, read] of changes) {
      const { cluster, leader, reader } = steady()
      t.equal(outcome(cluster.ask(reader, read)), 'done')
      fallBehind(reader, groups)
      t.ok(requests(leader).every(request => cluster.ask(leader, request).ok))
      cluster.run(20)
      t.not(outcome(cluster.ask(reader, read, 100)), 'done', how)
    }
  })
}

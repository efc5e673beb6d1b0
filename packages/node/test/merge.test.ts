import t from 'tap'
import {
  decodeShardCommand,
  encodeShardCommand,
  groupId,
  leaseId,
  LEVEL,
  NO_HEADER,
  NO_LEASE,
  pointRange,
  rangesOf,
  utf8,
  withHeader,
  type ClientRequest,
  type Entry,
  type Op,
  type SessionId,
} from '@kvorum/model'
import { runStep, storedGroups } from '@kvorum/machine'
import { DEFAULT_BALANCE } from '@kvorum/node'
import { merge, metaOf, reshape, split, startsAt, untilShards, valuesAt } from './merges.js'
import type { MiniCluster, MiniNode, MiniOptions } from './miniCluster.js'
import { ALL, get, pairs, put, reply } from './requests.js'
import { heldLocks, leadWith, revisionOf, threeShards, write as writeOf } from './threeShards.js'

const LEASE = leaseId(7n)
const BALANCE = {
  ...DEFAULT_BALANCE,
  steadyAfterMs: 100,
  everyMs: 50,
  tellLoadsMs: 200,
  busyRequests: 20,
  hotForMs: 1_000,
}

/** With a key in each shard. */
function started(options: MiniOptions = {}): { cluster: MiniCluster; node: MiniNode } {
  const cluster = threeShards(options)
  const node = cluster.nodes[0]!
  for (const key of ['a', 'k', 'x']) reply(cluster.ask(node, put(key, '1')))
  return { cluster, node }
}

const groupsInStore = (node: MiniNode): number[] => runStep(storedGroups(), need => node.fetchNow(need))

t.test('Writes during a merge succeed, and the rows and entries of the right shard go', async t => {
  const { cluster, node } = started()
  reply(cluster.ask(node, merge(3, 2)))
  const sent: [MiniNode, number][] = []
  while (startsAt(node).length === 3) {
    for (const each of cluster.nodes) sent.push([each, each.request(put('y', '2'))])
    cluster.run(2)
  }
  cluster.run(2_000)
  t.ok(sent.length > 10 && sent.every(([each, id]) => each.results.get(id)?.ok === true))
  for (const each of cluster.nodes) {
    t.equal(valuesAt(each), 'a=1 k=1 x=1 y=2')
    t.strictSame(groupsInStore(each), [1, 2])
    t.strictSame(each.log.get(groupId(3)), [])
    t.equal(each.state.counters.snapshotsInstalled, 0)
  }
})

t.test('A merge is finished, whenever all members crash', async t => {
  for (let ms = 0; ms < 160; ms += 7) {
    const { cluster, node } = started({ limits: { flushAfterMs: ms % 2 === 0 ? 1 : 100_000 } })
    reply(cluster.ask(node, merge(2, 3)))
    cluster.run(ms)
    for (const each of cluster.nodes) each.kill()
    for (const each of cluster.nodes) each.restart()
    untilShards(cluster, 2)
    t.strictSame(cluster.nodes.map(valuesAt), Array(3).fill('a=1 k=1 x=1'), `after ${ms} ms`)
  }
})

t.test('A member that missed merges and a split at the same key catches up', async t => {
  const { cluster, node } = started()
  reshape(cluster, merge(1, 2), 2)
  const away = cluster.nodes[2]!
  away.kill()
  cluster.run(3_000)
  reply(cluster.ask(node, put('x', '2')))
  reshape(cluster, merge(1, 3), 1)
  reshape(cluster, split('p'), 2)
  reply(cluster.ask(node, put('y', '3')))
  away.restart()
  cluster.until(() => away.state.groups.has(groupId(4)))
  untilShards(cluster, 2)
  t.equal(valuesAt(away), 'a=1 k=1 x=2 y=3')
  t.strictSame(groupsInStore(away), [1, 4])
})

t.test(
  'A new leader finishes a merge, although its majority first needs a snapshot of the merged shard',
  async t => {
    const { cluster } = started({ limits: { snapshotEntries: 5, catchUpEntries: 5 } })
    const [next, leader, behind] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
    for (const group of [0, 1]) leadWith(next, group)
    for (const group of [2, 3]) leadWith(leader, group)
    cluster.isLost = (parcel, to, from) =>
      (parcel.kind === 'raft' && parcel.group === 2 && to === behind.id) ||
      (parcel.kind === 'request' && parcel.request.kind === 'meta' && from === leader.id)
    for (let count = 0; count < 50; count++) reply(cluster.ask(leader, put('k', '2')))
    reply(cluster.ask(next, merge(2, 3)))
    cluster.until(() => !next.state.groups.has(groupId(3)))
    cluster.run(1_000)
    t.equal(startsAt(next).length, 3, 'the map still has both shards')
    leader.kill()
    cluster.isLost = () => false
    untilShards(cluster, 2)
    reply(cluster.ask(behind, put('x', '2')))
    t.equal(valuesAt(behind), 'a=1 k=2 x=2')
  },
)

function openSession(node: MiniNode): SessionId {
  reply(node.cluster.ask(node, { kind: 'leaseGrant', id: LEASE, ttl: 600 }))
  const answer = reply(node.cluster.ask(node, { kind: 'sessionOpen', lease: LEASE }))
  if (answer.kind !== 'sessionOpened') throw new Error('no session')
  return answer.id
}

function putIn(session: SessionId, sequence: number, key: string): ClientRequest {
  const plain = put(key, 'once') as Extract<ClientRequest, { kind: 'write' }>
  return {
    ...plain,
    command: withHeader(plain.command, {
      ...NO_HEADER,
      session: { session, sequence, acknowledgedBelow: 1 },
    }),
  }
}

function putsOf(keys: readonly string[]): Op {
  const plain = {
    value: utf8('once'),
    lease: NO_LEASE,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  }
  const success = keys.map((key): Op => ({ kind: 'put', key: utf8(key), ...plain }))
  return { kind: 'txn', compares: [], success, failure: [] }
}

function putsIn(
  session: SessionId,
  sequence: number,
  keys: readonly string[],
  acknowledgedBelow = 1,
): ClientRequest {
  const op = putsOf(keys)
  const header = { ...NO_HEADER, session: { session, sequence, acknowledgedBelow } }
  return { kind: 'write', ranges: rangesOf(op), command: encodeShardCommand({ kind: 'write', op }, header) }
}

t.test('Answers of a session and keys of a lease are merged all the way into their home', async t => {
  const { cluster, node } = started()
  const write = putIn(openSession(node), 1, 'x')
  const first = revisionOf(cluster.ask(node, write))
  reply(cluster.ask(node, put('y', 'leased', LEASE)))
  for (const left of [2, 1]) {
    reshape(cluster, merge(left, left + 1), left)
    t.equal(revisionOf(cluster.ask(node, write)), first)
  }
  reply(cluster.ask(node, { kind: 'leaseRevoke', id: LEASE }))
  t.equal(valuesAt(node), 'a=1 k=1 x=once')
})

const isFreeze = ({ kind, data }: Entry): boolean =>
  kind === 'normal' && decodeShardCommand(data).kind === 'freeze'

for (const leader of ['stays', 'steps down'])
  t.test(
    `Writes behind the freeze that never commit go to the merged shard: their leader ${leader}`,
    async t => {
      const { cluster, node } = started()
      const right = cluster.leaderOf(3)!.state.groups.get(groupId(3))!
      const isFrozen = (): boolean => right.machine.revisions.transactions.frozen === true
      let freeze = Infinity
      cluster.isLost = parcel => {
        if (parcel.kind !== 'raft' || parcel.group !== right.id) return false
        const { message } = parcel
        if (message.kind === 'append') freeze = message.entries.findLast(isFreeze)?.index ?? freeze
        return message.kind === 'appendReply' && message.prevIndex >= freeze
      }
      reply(cluster.ask(node, merge(2, 3)))
      const sent: [MiniNode, number][] = []
      while (!isFrozen()) {
        for (const each of cluster.nodes) sent.push([each, each.request(put('y', '2'))])
        cluster.run(1)
      }
      cluster.until(() => right.proposals.size > 0)
      if (leader === 'steps down') {
        // The left shard cannot commit the merge meanwhile.
        cluster.isLost = parcel =>
          parcel.kind === 'raft' &&
          (parcel.group === right.id || (parcel.group === 2 && parcel.message.kind === 'append'))
        cluster.until(() => right.ledTerm === 0)
        cluster.isLost = parcel => parcel.kind === 'raft' && parcel.group === right.id
      }
      untilShards(cluster, 2)
      cluster.until(() => sent.every(([asked, id]) => asked.results.has(id)))
      t.strictSame(
        sent.map(([asked, id]) => asked.results.get(id)!).filter(({ ok }) => !ok),
        [],
      )
      t.match(reply(cluster.ask(node, get(pointRange(utf8('y'))))), {
        op: { kvs: [{ version: sent.length }] },
      })
    },
  )

t.test('A member that hears of the right shard a moment late needs no snapshot', async t => {
  const { cluster } = started()
  reshape(cluster, merge(1, 2), 2)
  const leader = cluster.leaderOf(3)!
  const late = cluster.nodes.find(node => node !== leader && node !== cluster.leaderOf(1))!
  const { replica } = late.state.groups.get(groupId(3))!
  cluster.isLost = parcel => parcel.kind === 'raft' && parcel.group === 4 && parcel.message.to === replica
  reply(cluster.ask(leader, split('s')))
  cluster.until(() => cluster.nodes.every(node => startsAt(node).length === 3))
  reply(cluster.ask(leader, merge(3, 4)))
  cluster.until(() => late.state.groups.get(groupId(3))!.applying.lacksRightSince !== null)
  cluster.isLost = () => false
  untilShards(cluster, 2)
  t.equal(valuesAt(late), 'a=1 k=1 x=1')
  t.equal(late.state.counters.snapshotsInstalled, 0)
})

t.test('A transaction whose first shard is absorbed leaves no locks in the other', async t => {
  const { cluster, node } = started()
  reshape(cluster, split('s'), 4)
  const sent: [MiniNode, number][] = []
  node.request(merge(2, 3))
  while (cluster.nodes.some(each => startsAt(each).length === 4)) {
    for (const each of cluster.nodes)
      sent.push([each, each.request(writeOf(putsOf([`q${sent.length}`, `x${sent.length}`])))])
    cluster.run(3)
  }
  // Less than a shard waits before it asks about its locks.
  cluster.run(900)
  t.equal(heldLocks(cluster), 0)
  t.equal(sent.filter(([asked, id]) => asked.results.get(id)?.ok === true).length, sent.length)
})

t.test('A write over two shards is not repeated when it is sent again after their merge', async t => {
  const { cluster, node } = started()
  const session = openSession(node)
  const write = putsIn(session, 1, ['l', 'y'])
  const first = revisionOf(cluster.ask(node, write))
  reshape(cluster, merge(2, 3), 2)
  for (const asked of cluster.nodes) t.equal(revisionOf(cluster.ask(asked, write)), first)
  const next = putsIn(session, 2, ['m', 'z'])
  const second = revisionOf(cluster.ask(node, next))
  t.ok(second > first, 'a new write is carried out')
  t.equal(revisionOf(cluster.ask(node, next)), second)
  t.equal(heldLocks(cluster), 0)
  reshape(cluster, split('j'), 3)
  t.equal(revisionOf(cluster.ask(node, write)), first, 'also in a shard that was split off since')
  reply(cluster.ask(node, putsIn(session, 3, ['a', 'x'], 3)))
  t.notOk(
    cluster.ask(node, write).ok,
    'a late copy is refused once only the home knows that it was acknowledged',
  )
  t.match(pairs(cluster.ask(node, get(ALL))).join(), new RegExp(`l=once@${first},m=once@${second}`))
})

t.test('A session also ends in a shard that got it by a merge and a split', async t => {
  const { cluster, node } = started()
  const session = openSession(node)
  reply(cluster.ask(node, putIn(session, 1, 'k')))
  reshape(cluster, merge(2, 3), 2)
  reshape(cluster, split('s'), 3)
  reply(cluster.ask(node, { kind: 'leaseRevoke', id: LEASE }))
  t.match(cluster.ask(node, putIn(session, 2, 'x')), { error: { code: 'sessionNotFound' } })
})

t.test('A compaction waits for a merge; a split and a second merge are refused', async t => {
  const { cluster, node } = started()
  reshape(cluster, split('s'), 4)
  reshape(cluster, merge(3, 4), 3)
  const revision = revisionOf(cluster.ask(node, put('x', '2')))
  const [, ...refused] = [merge(2, 3), merge(1, 2), split('s')].map(request => node.request(request))
  t.ok(cluster.ask(node, { kind: 'compact', revision, physical: true }).ok)
  t.equal(startsAt(node).length, 2)
  for (const id of refused) t.match(node.results.get(id), { error: { code: 'shardBusy' } })
})

t.test('What cannot be merged is refused with the reason', async t => {
  const cases: readonly (readonly [MiniOptions, ClientRequest, RegExp])[] = [
    [{}, merge(1, 3), /^shards 1 and 3 are not next to each other$/],
    [{}, merge(2, 2), /^shard 2 is named twice$/],
    [{ nodes: 5, replicas: 3 }, merge(1, 2), /^shards 1 and 2 are on different members/],
    [
      { balance: { ...BALANCE, splitBytes: 400 } },
      merge(1, 2),
      /^together they have 516 bytes, but --shard-split-size is 400$/,
    ],
    [{ levels: [LEVEL, LEVEL, 6] }, merge(1, 2), /^a member runs an older release/],
  ]
  for (const [options, request, detail] of cases) {
    const { cluster, node } = started(options)
    cluster.run(500)
    t.match(cluster.ask(node, request), { error: { code: 'mergeRefused', detail } })
    t.equal(metaOf(node)?.merge, null)
  }
})

t.test(
  'Small neighbours are brought to the same members and merged; a large shard is left alone',
  async t => {
    const { cluster, node } = started({ nodes: 5, replicas: 3, balance: { ...BALANCE, mergeBytes: 5_000 } })
    reply(cluster.ask(node, put('b', 'v'.repeat(6_000))))
    cluster.until(() => startsAt(node).length === 2, 30_000)
    cluster.run(3_000)
    t.strictSame(startsAt(node), ['', 'h'])
    t.match(valuesAt(node), / k=1 x=1$/)
  },
)

t.test(
  'A first merge that has to wait for a member does not keep replicas from being evened out',
  async t => {
    for (const isOlder of [true, false]) {
      const balance = { ...BALANCE, mergeBytes: 5_000, tellLoadsMs: 50, hotForMs: 300 }
      const levels = [LEVEL, LEVEL, LEVEL, LEVEL, LEVEL, isOlder ? 6 : LEVEL]
      const cluster = threeShards({ nodes: 6, replicas: 1, levels, balance })
      if (!isOlder) cluster.nodes[5]!.kill()
      cluster.run(1_000)
      const { shards } = metaOf(cluster.nodes[0]!)!.placement
      t.strictSame(
        shards.map(({ nodes }) => nodes.join()),
        ['1', '2', '3'],
      )
    }
  },
)

t.test('A small shard is not merged while it is busy', async t => {
  const { cluster, node } = started({ balance: { ...BALANCE, mergeBytes: 1e9 } })
  for (const end = cluster.now + 3_000; cluster.now < end;) reply(cluster.ask(node, put('k', '1')))
  t.equal(startsAt(node).length, 3)
  untilShards(cluster, 1)
  t.equal(valuesAt(node), 'a=1 k=1 x=1')
})

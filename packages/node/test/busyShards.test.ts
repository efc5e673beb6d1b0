import t from 'tap'
import { fromUtf8, groupId, pointRange, utf8, type KeyRange } from '@kvorum/model'
import { DEFAULT_BALANCE, type BalanceOptions } from '@kvorum/node'
import { notePresence, planOf } from '#src/shards/balanceView.js'
import { receiveLoads } from '#src/shards/shardLoads.js'
import type { Turn } from '#src/state/state.js'
import { MiniCluster } from './miniCluster.js'
import { get, put } from './requests.js'
import { ledBy, puts, threeShards, write as writeOf } from './threeShards.js'

const QUICK: BalanceOptions = {
  ...DEFAULT_BALANCE,
  steadyAfterMs: 100,
  splitBytes: 1e9,
  everyMs: 20,
  tellLoadsMs: 50,
  busyRequests: 5,
  hotForMs: 250,
}

/** Calls `ask` every five milliseconds. */
function keepAsking(cluster: MiniCluster, rounds: number, ask: (round: number) => void): void {
  for (let round = 0; round < rounds; round++) {
    ask(round)
    cluster.run(5)
  }
}

const rangesFrom = (starts: readonly string[]): KeyRange[] =>
  starts.map((start, at) => ({
    start: utf8(start),
    end: at + 1 < starts.length ? utf8(starts[at + 1]!) : null,
  }))

t.test('a hot range is spread although it is split into pieces that are not busy', async t => {
  const ranges = rangesFrom(['', ...'bcdefghijklmnopqrx'.split('')])
  const cluster = new MiniCluster({ balance: { ...QUICK, busyRequests: 16 }, ranges, oracle: true })
  cluster.run(500)
  keepAsking(cluster, 300, round => {
    for (let key = 0; key < 4; key++) cluster.nodes[0]!.request(put(`x${key}${round % 10}`, 'v'))
  })
  const pieces = cluster.nodes[0]!.state.shards.shards.filter(({ range }) => fromUtf8(range.start) >= 'x')
  t.equal(pieces.length, 4)
  const leaders = pieces.map(({ group }) => cluster.leaderOf(group))
  t.equal(new Set(leaders).size, 3)
})

t.test('replicas come to rest although reads are not counted where a replica serves them', async t => {
  const starts = ['', 'b', 'c', 'd', 'e']
  const ranges = rangesFrom(starts)
  const cluster = new MiniCluster({ nodes: 4, replicas: 2, balance: QUICK, ranges, oracle: true })
  cluster.run(500)
  const read = (): void => {
    for (const start of starts) cluster.nodes[3]!.request(get(pointRange(utf8(`${start}0`))))
  }
  const moves = (): number =>
    cluster.nodes.flatMap(({ notes }) => notes).filter(note => note === 'Moving a replica').length
  keepAsking(cluster, 200, read)
  const settled = moves()
  t.ok(settled > 0)
  keepAsking(cluster, 120, read)
  t.equal(moves(), settled)
})

t.test('transactions over several shards count towards the load of each', async t => {
  const cluster = threeShards({ balance: { ...QUICK, busyRequests: 8 } })
  // The other keys are in two shards, in turn.
  const write = (round: number): void => {
    cluster.nodes[0]!.request(puts(`${'ai'[round % 2]}${round % 20}`, `x${round % 2}-${round % 20}`))
  }
  keepAsking(cluster, 100, write)
  const { told } = cluster.nodes[0]!.state.loads
  t.equal(told.get(groupId(3))!.weight.units, 1)
  t.equal(fromUtf8(told.get(groupId(3))!.requestsMiddle ?? utf8('none')).slice(0, 2), 'x1')
})

t.test(
  'a shard is not split while its busy keys move on slowly, as the recent ones of a time series do',
  async t => {
    const cluster = threeShards({ balance: { ...QUICK, tellLoadsMs: 100, hotForMs: 800 } })
    keepAsking(cluster, 300, round =>
      cluster.nodes[0]!.request(put(`x${1_000 + round + ((round * 37) % 120)}`, 'v')),
    )
    t.equal(cluster.nodes[0]!.state.shards.shards.length, 3)
  },
)

t.test('a queue is not split between its head and its tail, which both move on', async t => {
  const cluster = threeShards({ balance: { ...QUICK, busyRequests: 10 } })
  const node = cluster.nodes[0]!
  keepAsking(cluster, 120, round => {
    node.request(put(`x${1_100 + round}`, 'v'))
    node.request(writeOf({ kind: 'delete', range: pointRange(utf8(`x${1_000 + round}`)), prevKv: false }))
  })
  t.equal(node.state.shards.shards.length, 3)
})

t.test('a time series is split from other busy keys, before or behind it', async t => {
  for (const other of ['q', 'z']) {
    const cluster = threeShards({ balance: { ...QUICK, busyRequests: 10 } })
    const node = cluster.nodes[0]!
    keepAsking(cluster, 100, round => {
      for (const key of [`x${1_000 + round}`, `${other}${round % 5}`]) node.request(put(key, 'v'))
    })
    t.equal(node.state.shards.shards.length, 4)
  }
})

t.test('an even load that comes and goes moves nothing, although leaders report in turn', async t => {
  const starts = ['', ...'bcdefgh'.split('')]
  const balance = { ...QUICK, everyMs: 10 }
  const cluster = new MiniCluster({
    nodes: 4,
    replicas: 2,
    balance,
    ranges: rangesFrom(starts),
    oracle: true,
  })
  cluster.run(600)
  cluster.nodes.forEach(({ state, notes }, at) => {
    state.loads.due = cluster.now + at * 12
    notes.length = 0
  })
  const weights = (): Set<number> =>
    new Set([...cluster.nodes[0]!.state.loads.told.values()].map(({ weight }) => weight.units))
  keepAsking(cluster, 80, () => starts.forEach(start => cluster.nodes[0]!.request(put(`${start}0`, 'v'))))
  t.same(weights(), new Set([2]))
  cluster.run(450)
  t.same(weights(), new Set([0]))
  t.same(
    cluster.nodes.flatMap(({ notes }) => notes).filter(note => /^(Moving|Transferring)/.test(note)),
    [],
  )
})

t.test('a shard that is to be split is not handed over in the same plan', async t => {
  const cluster = threeShards()
  const node = cluster.nodes[0]!
  ledBy(cluster, node)
  const { state } = node
  const meta = state.groups.get(groupId(0))!.machine.meta!
  notePresence({ state, now: 0 } as Turn, meta)
  const large = { epoch: 1, bytes: 1e6, bytesMiddle: utf8('c'), requests: 0, requestsMiddle: null }
  receiveLoads({ state, now: 0 } as Turn, node.id, [{ group: groupId(1), ...large }])
  const steps = planOf(state, meta, 1_000, { ...QUICK, splitBytes: 1_000 })
  t.same(
    steps.filter(({ group }) => group === 1).map(({ kind }) => kind),
    ['split'],
  )
})

t.test(
  'leaders of placed shards are evened out although no shard is split or merged automatically',
  async t => {
    const ranges = rangesFrom(['', ...'bcdefghijk'.split('')])
    const balance = { ...QUICK, splitBytes: 0 }
    const cluster = new MiniCluster({ nodes: 5, replicas: 3, balance, ranges, oracle: true })
    cluster.run(800)
    const leaders = ranges.map((_, at) => cluster.leaderOf(at + 1))
    const counts = cluster.nodes.map(node => leaders.filter(leader => leader === node).length)
    t.same(
      counts.toSorted((a, b) => a - b),
      [2, 2, 2, 2, 3],
    )
  },
)

t.test('a shard that only seems quiet because it has moved to its readers is not merged', async t => {
  const cluster = threeShards({ balance: { ...QUICK, mergeBytes: 1e6, hotForMs: 60_000 } })
  cluster.run(150)
  const { state } = cluster.nodes[0]!
  const meta = state.groups.get(groupId(0))!.machine.meta!
  const mergesLater = (): boolean =>
    planOf(state, meta, cluster.now + 60_000, QUICK).some(({ kind }) => kind === 'merge')
  t.ok(mergesLater())
  const middle = state.loads.told.get(groupId(2))!
  state.loads.told.set(middle.group, {
    ...middle,
    weight: { units: 1, offSince: null, movedAt: cluster.now },
  })
  t.notOk(mergesLater())
})

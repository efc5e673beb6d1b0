import t from 'tap'
import { FIRST_LEVEL, LEVEL, type Op } from '@kvorum/model'
import type { Parcel } from '@kvorum/node'
import type { MiniCluster, MiniNode } from './miniCluster.js'
import { ALL, get, pairs, put } from './requests.js'
import { revisionOf, threeShards, write } from './threeShards.js'

/** Nothing gets from one to the other any more, and the sender's transport notices after a while. */
function cutWay(cluster: MiniCluster, from: MiniNode, to: MiniNode, noticed = 150): void {
  cluster.cut.add(`${from.id}>${to.id}`)
  from.put({ kind: 'peerDown', node: to.id }, noticed)
}

function restoreWay(cluster: MiniCluster, from: MiniNode, to: MiniNode): void {
  cluster.cut.delete(`${from.id}>${to.id}`)
  from.put({ kind: 'peerUp', node: to.id })
}

/** Each of the three nodes leads one of the shards, and the first one the meta group. */
function spread(levels?: readonly number[]): MiniCluster {
  const cluster = threeShards(levels === undefined ? {} : { levels })
  const leaders = [0, 0, 1, 2]
  leaders.forEach((at, group) => {
    const node = cluster.nodes[at]!
    cluster.until(() => {
      const leader = cluster.leaderOf(group)
      if (leader === node) return true
      leader?.request({ kind: 'moveLeader', to: node.id, group: group as never }, 100)
      cluster.run(20)
      return false
    })
  })
  cluster.run(50)
  return cluster
}

const putOp = (key: string, value: string): Op => ({
  kind: 'put',
  key: Buffer.from(key),
  value: Buffer.from(value),
  lease: 0n as never,
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
})

const overAll = (value: string) =>
  write({
    kind: 'txn',
    compares: [],
    success: ['a', 'k', 'z'].map(key => putOp(key, value)),
    failure: [],
  })

/** How long the answer took. */
function timeOf(cluster: MiniCluster, node: MiniNode, request: Parameters<MiniNode['request']>[0]): number {
  const begun = cluster.now
  revisionOf(cluster.ask(node, request))
  return cluster.now - begun
}

const isDirect = ({ connected, way }: { connected: boolean; way: { through: unknown } }): boolean =>
  connected && way.through === null

for (const way of ['both ways', 'one way'] as const) {
  t.test(`a link cut ${way}: every member serves every shard as soon as it is noticed`, async t => {
    const cluster = spread()
    const nodes = cluster.nodes as MiniNode[]
    for (const [a, b] of [
      [0, 1],
      [1, 2],
      [2, 0],
    ] as const) {
      const leaders = [0, 1, 2, 3].map(group => cluster.leaderOf(group))
      cutWay(cluster, nodes[a]!, nodes[b]!)
      if (way === 'both ways') cutWay(cluster, nodes[b]!, nodes[a]!)
      const begun = cluster.now
      const asked = nodes.map(node => node.request(overAll(`${a}${b}`)))
      cluster.until(() => nodes.every((node, i) => node.results.has(asked[i]!)))
      t.ok(cluster.now - begun < 500, `${cluster.now - begun} ms for those that were asked at the cut`)
      for (const node of nodes) {
        t.ok(timeOf(cluster, node, overAll('later')) < 100, 'a transaction')
        t.ok(timeOf(cluster, node, put('k', 'one shard')) < 100, 'a write')
        t.equal(pairs(cluster.ask(node, get(ALL))).length, 3, 'a read')
      }
      t.same(
        [0, 1, 2, 3].map(group => cluster.leaderOf(group)),
        leaders,
        'nobody else had to lead',
      )
      restoreWay(cluster, nodes[a]!, nodes[b]!)
      if (way === 'both ways') restoreWay(cluster, nodes[b]!, nodes[a]!)
      cluster.until(() => nodes.every(({ state }) => [...state.peers.values()].every(isDirect)))
    }
  })
}

t.test('nothing is passed on to or by a member that knows nothing of it', async t => {
  for (const old of [0, 1, 2]) {
    const cluster = spread([0, 1, 2].map(i => (i === old ? FIRST_LEVEL : LEVEL)))
    const [a, b] = cluster.nodes as [MiniNode, MiniNode]
    const seen: string[] = []
    cluster.isLost = ({ kind }) => {
      seen.push(kind)
      return false
    }
    cutWay(cluster, a, b)
    cutWay(cluster, b, a)
    cluster.run(1_000)
    t.notOk(seen.includes('relay') || seen.includes('relayed'), `member ${old} is older`)
  }
})

t.test('nothing is passed on to a member that went back to a release that knows nothing of it', async t => {
  const cluster = spread()
  const [a, b, c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  c.kill()
  cluster.run(200)
  c.options = { ...c.options, level: FIRST_LEVEL }
  c.restart()
  cluster.until(() =>
    [a, b].every(node => node.state.peers.get(c.id)!.listens && node.state.peers.get(c.id)!.connected),
  )
  cluster.run(500)
  const seen: string[] = []
  cluster.isLost = ({ kind }) => {
    seen.push(kind)
    return false
  }
  cutWay(cluster, a, b)
  cutWay(cluster, b, a)
  cluster.run(1_000)
  t.notOk(seen.includes('relay'))
})

t.test('what is passed on counts only under the identity that is known here', async t => {
  const cluster = spread()
  const [a, b, c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  const read = (identity: typeof a.state.identity, id: number): Parcel => ({
    kind: 'relayed',
    from: a.id,
    identity,
    message: { kind: 'request', id, group: 2 as never, request: put('k', `request ${id}`) },
  })
  const first = 1_000_000_000
  c.put({ kind: 'parcels', from: b.id, parcels: [read({ ...a.state.identity, nonce: 99n }, first)] })
  c.put({ kind: 'parcels', from: b.id, parcels: [read({ ...a.state.identity, boot: 0 }, first + 1)] })
  cluster.run(50)
  t.equal(c.state.peers.get(a.id)!.taken.newest < first, true, 'neither was taken')
  c.put({ kind: 'parcels', from: b.id, parcels: [read(a.state.identity, first + 2)] })
  cluster.run(50)
  t.equal(c.state.peers.get(a.id)!.taken.newest, first + 2)
})

t.test('a member that starts again behind a cut link is let in through the third', async t => {
  const cluster = spread()
  const [a, b, c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cutWay(cluster, a, b, 1)
  cutWay(cluster, b, a, 1)
  cluster.run(50)
  b.kill()
  cluster.run(500)
  b.restart()
  // There is no connection between them, whatever the restart said.
  a.put({ kind: 'peerDown', node: b.id })
  b.put({ kind: 'peerDown', node: a.id })
  for (const node of [a, b, c]) t.ok(timeOf(cluster, node, overAll('again')) < 2_000)
  t.ok(b.state.peers.get(a.id)!.trusted && a.state.peers.get(b.id)!.listens)
})

/** An old hello of the first member reaches the third through the second. */
function introduceLate(cluster: MiniCluster): void {
  const [a, b, c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  const { identity, options } = a.state
  const message = {
    kind: 'hello',
    cluster: options.cluster,
    node: a.id,
    identity,
    peerUrls: [],
    level: LEVEL,
  } as const
  c.put({ kind: 'parcels', from: b.id, parcels: [{ kind: 'relayed', from: a.id, identity, message }] })
}

t.test('an introduction that comes late does not keep two members from each other', async t => {
  const cluster = spread()
  const nodes = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  const [a, , c] = nodes
  introduceLate(cluster)
  cluster.until(() => !isDirect(a.state.peers.get(c.id)!) && !isDirect(c.state.peers.get(a.id)!))
  cluster.until(() => nodes.every(({ state }) => [...state.peers.values()].every(isDirect)))
  cluster.run(2_000)
  t.ok(nodes.every(({ state }) => [...state.peers.values()].every(isDirect)))
})

t.test('a detour ends even if the other member never heard of it', async t => {
  const cluster = spread()
  const [a, , c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cluster.isLost = parcel => parcel.kind === 'relay' && parcel.message.kind === 'hello'
  introduceLate(cluster)
  cluster.until(() => !isDirect(c.state.peers.get(a.id)!))
  cluster.run(2_000)
  t.ok(isDirect(c.state.peers.get(a.id)!))
})

const saidDetour = ({ notes }: MiniNode): boolean =>
  notes.some(text => text.startsWith('No direct connection'))

/** The last member starts again. The first one connects to it `lateMs` after the second does. */
function restartWithLateConnection(cluster: MiniCluster, lateMs: number): void {
  const [a, , c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  c.kill()
  cluster.run(500)
  cluster.cut.add(`${a.id}>${c.id}`)
  a.up = false
  c.restart()
  a.up = true
  c.put({ kind: 'peerUp', node: a.id })
  cluster.run(lateMs)
  restoreWay(cluster, a, c)
}

t.test('a member that starts again is reached directly, in whatever order the others connect', async t => {
  for (let lateMs = 0; lateMs <= 30; lateMs++) {
    const cluster = spread()
    restartWithLateConnection(cluster, lateMs)
    cluster.run(1_000)
    t.notOk(cluster.nodes.some(saidDetour), `one connection comes ${lateMs} ms later`)
  }
})

t.test('a request that was lost with the member in between does not wait for its deadline', async t => {
  const cluster = spread()
  const [a, b, c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cluster.run(1_000)
  introduceLate(cluster)
  cluster.until(() => !isDirect(a.state.peers.get(c.id)!) && !isDirect(c.state.peers.get(a.id)!))
  cluster.run(20)
  const begun = cluster.now
  const asked = c.request(put('a', 'lost on the way'))
  cluster.run(1)
  b.kill()
  t.match(c.resultOf(asked), { ok: false, error: { code: 'timeoutConnectionLost', outcome: 'unknown' } })
  t.ok(cluster.now - begun < 100, `it failed after ${cluster.now - begun} ms`)
  cluster.run(50)
  t.equal(c.state.peers.get(a.id)!.level, LEVEL, 'the two have introduced themselves again')
})

t.test('a request whose answer was lost with the member in between ends when its leader is back', async t => {
  const cluster = spread()
  const [a, b, c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cutWay(cluster, a, c, 1)
  c.put({ kind: 'peerUp', node: a.id })
  cluster.run(150)
  t.ok(
    isDirect(c.state.peers.get(a.id)!) && !isDirect(a.state.peers.get(c.id)!),
    'only answers are passed on',
  )
  const asked = c.request(put('a', 'its answer is lost'))
  cluster.run(1)
  b.kill()
  cluster.run(20)
  restoreWay(cluster, a, c)
  t.match(c.resultOf(asked), { ok: false, error: { code: 'timeoutConnectionLost' } })
})

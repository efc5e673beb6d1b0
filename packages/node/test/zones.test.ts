import t from 'tap'
import { FIRST_LEVEL, groupId, LEVEL, META_GROUP, utf8, type Level } from '@kvorum/model'
import { wantedNodes, zoneOf, type MetaState } from '@kvorum/placement'
import { DEFAULT_BALANCE, META_VOTERS_MAX } from '@kvorum/node'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put } from './requests.js'

const metaIn = ({ state }: MiniNode): MetaState => state.groups.get(META_GROUP)!.machine.meta!
const told = (node: MiniNode): string =>
  metaIn(node)
    .zones.map(({ zone }) => zone)
    .join()

const ZONES_LEVEL: Level = 6

function begun(zones: readonly string[], levels: readonly Level[] = zones.map(() => LEVEL)): MiniCluster {
  const cluster = new MiniCluster({ nodes: zones.length, zones, levels })
  cluster.until(() => cluster.leaderOf(META_GROUP) !== undefined)
  cluster.until(() => cluster.nodes.every(node => metaIn(node).nodes.every(({ name }) => name !== '')))
  return cluster
}

t.test('where nobody is in a zone, nothing new is written', async t => {
  const cluster = begun(['', '', ''])
  cluster.run(2_000)
  for (const node of cluster.nodes) t.strictSame([told(node), metaIn(node).level], ['', FIRST_LEVEL])
})

t.test('members say where they are, and that they are there no more', async t => {
  const cluster = begun(['a', '', 'Berlin'])
  const [a, , c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cluster.until(() => cluster.nodes.every(node => told(node) === 'a,Berlin'))
  c.kill()
  cluster.run(1_000)
  t.equal(zoneOf(metaIn(a), c.id), 'Berlin', 'it is known while the member is away')
  c.options = { ...c.options, zone: '' }
  c.restart()
  cluster.until(() => cluster.nodes.every(node => told(node) === 'a'))
  t.ok(cluster.ask(c, put('k', 'v')).ok)
})

t.test('zones wait until the last member is upgraded', async t => {
  const cluster = begun(['a', 'b', ''], [LEVEL, LEVEL, ZONES_LEVEL - 1])
  const [a, , c] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  cluster.run(2_000)
  t.equal(told(a), '')
  c.kill()
  cluster.run(50)
  c.options = { ...c.options, level: LEVEL, zone: 'c' }
  c.restart()
  cluster.until(() => cluster.nodes.every(node => told(node) === 'a,b,c'))
  t.equal(metaIn(a).level, ZONES_LEVEL)
})

t.test('the replicas of shards and the voters of the meta group are spread', async t => {
  const zones = ['a', 'a', 'a', 'b', 'a', 'b', 'c', 'c']
  const ranges = ['', 'h', 'q'].map((start, at, all) => ({
    start: utf8(start),
    end: all[at + 1] === undefined ? null : utf8(all[at + 1]!),
  }))
  const balance = { ...DEFAULT_BALANCE, steadyAfterMs: 500, everyMs: 100, splitBytes: 0 }
  const cluster = new MiniCluster({ nodes: zones.length, zones, ranges, replicas: 3, balance })
  const zonesOf = (nodes: readonly bigint[]): string =>
    nodes
      .map(node => zones[Number(node) - 1] ?? '')
      .sort()
      .join('')
  const voters = (): string => {
    const config = cluster.leaderOf(META_GROUP)?.state.groups.get(META_GROUP)?.raft?.config
    if (config === undefined || config.outgoing.length > 0) return ''
    return zonesOf(config.replicas.flatMap(({ id, node }) => (config.voters.includes(id) ? [node] : [])))
  }
  const isSpread = (): boolean => {
    const meta = cluster.leaderOf(META_GROUP)?.state.groups.get(META_GROUP)?.machine.meta
    return meta != null && ranges.every((_, at) => zonesOf(wantedNodes(meta, groupId(at + 1))) === 'abc')
  }
  cluster.until(() => voters() === 'aaaab')
  cluster.until(() => voters() === 'aabbc' || voters() === 'aabcc' || voters() === 'abbcc', 30_000)
  cluster.until(isSpread, 30_000)
  const before = voters()
  cluster.run(3_000)
  t.strictSame([voters(), isSpread()], [before, true], 'and then nobody moves any more')
  t.equal(before.length, META_VOTERS_MAX)
})

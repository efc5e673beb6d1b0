import t from 'tap'
import { groupId, META_GROUP } from '@kvorum/model'
import { isWell } from '#src/state/membership.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put, reply } from './requests.js'

const SHARD = groupId(1)

t.test('a member that is stopping hands over to one that is not', async t => {
  for (const other of [0, 1]) {
    const cluster = new MiniCluster()
    reply(cluster.ask(cluster.nodes[0]!, put('k', 'v')))
    cluster.run(200)
    const leader = cluster.leaderOf(META_GROUP)!
    const followers = cluster.nodes.filter(node => node !== leader)
    const { term } = leader.state.groups.get(META_GROUP)!.raft!
    followers[other]!.put({ kind: 'drain' })
    cluster.run(10)
    leader.put({ kind: 'drain' })
    cluster.run(200)
    t.equal(cluster.leaderOf(META_GROUP), followers[1 - other])
    t.equal(leader.state.groups.get(META_GROUP)!.raft!.term, term + 1, 'in one step')
  }
})

t.test('a member that has started again is no longer taken to be stopping', async t => {
  const cluster = new MiniCluster()
  const [observer, , restarted] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  reply(cluster.ask(observer, put('k', 'v')))
  restarted.put({ kind: 'drain' })
  cluster.until(() => !isWell(observer.state, cluster.now, restarted.id))
  restarted.kill()
  cluster.run(10)
  restarted.restart()
  cluster.run(50)
  t.ok(isWell(observer.state, cluster.now, restarted.id))
})

t.test('a member that looks for the leader of a shard does not ask one that is stopping', async t => {
  for (const at of [0, 1, 2]) {
    const cluster = new MiniCluster({ nodes: 4, replicas: 3, oracle: true })
    const holders = cluster.nodes.filter(({ state }) => state.groups.has(SHARD))
    const outsider = cluster.nodes.find(node => !holders.includes(node))!
    const stopping = holders[at]!
    reply(cluster.ask(stopping, put('k', 'v')))
    stopping.put({ kind: 'drain' })
    cluster.run(100)
    let asked = 0
    cluster.isLost = (parcel, to, from) => {
      if (parcel.kind === 'request' && from === outsider.id && to === stopping.id) asked++
      return false
    }
    reply(cluster.ask(outsider, put('k', 'w')))
    t.equal(asked, 0, 'it may close before it answers, and then the outcome would be unknown')
  }
})

t.test('a leader is found even if it has said that it should not lead', async t => {
  const cluster = new MiniCluster({ nodes: 3, replicas: 1, oracle: true })
  const holder = cluster.nodes.find(({ state }) => state.groups.has(SHARD))!
  const outsider = cluster.nodes.find(node => node !== holder)!
  reply(cluster.ask(holder, put('k', 'v')))
  holder.put({ kind: 'drain' })
  cluster.run(100)
  t.ok(cluster.ask(outsider, put('k', 'w'), 100).ok)
})

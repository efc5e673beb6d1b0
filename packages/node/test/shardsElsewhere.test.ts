import t from 'tap'
import {
  groupId,
  META_GROUP,
  nodeId,
  TRUSTED,
  utf8,
  type ClientRequest,
  type ClientResult,
} from '@kvorum/model'
import type { Parcel } from '@kvorum/node'
import { encodeMetaCommand, type AuthCommand, type MetaCommand } from '@kvorum/placement'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put, reply } from './requests.js'

/** Rights and alarms are acknowledged by the meta group's leader, which need not have a replica of every shard. */

const SHARD = groupId(1)
const codeOf = (result: ClientResult): string => (result.ok ? 'ok' : result.error.code)
const meta = (command: MetaCommand): ClientRequest => ({
  kind: 'meta',
  command: encodeMetaCommand(command),
  authority: TRUSTED,
})
const auth = (command: AuthCommand): ClientRequest => meta({ kind: 'auth', command })
const SPLIT = meta({ kind: 'splitShard', at: utf8('m'), group: null })

/** The only shard has its one replica on `holder`. */
function apart(): { cluster: MiniCluster; leader: MiniNode; holder: MiniNode } {
  const cluster = new MiniCluster({ replicas: 1, oracle: true })
  const [leader, holder] = cluster.nodes as [MiniNode, MiniNode]
  cluster.until(() => cluster.leaderOf(0) === leader)
  const move = { group: SHARD, before: [leader.id], nodes: [holder.id], override: false }
  reply(cluster.ask(leader, meta({ kind: 'placeShard', ...move })))
  cluster.until(() => cluster.leaderOf(1) === holder && !leader.state.groups.has(SHARD), 60_000)
  reply(cluster.ask(leader, auth({ kind: 'userAdd', name: 'root', password: utf8('hash') })))
  reply(cluster.ask(leader, auth({ kind: 'userGrantRole', name: 'root', role: 'root' })))
  return { cluster, leader, holder }
}

t.test('an acknowledged change of an alarm holds in a shard on a slow member', async t => {
  const { cluster, leader, holder } = apart()
  holder.diskDelay = 20
  for (const change of ['raise', 'clear'] as const) {
    reply(cluster.ask(leader, { kind: 'alarm', change, member: nodeId(1n), alarm: 'noSpace' }))
    t.equal(codeOf(cluster.ask(holder, put('k', 'v'))), change === 'raise' ? 'noSpace' : 'ok', change)
    cluster.run(500)
  }
})

t.test(
  'an acknowledged change of rights holds in a new shard that the meta group has not heard of',
  async t => {
    const { cluster, leader, holder } = apart()
    reply(cluster.ask(leader, SPLIT))
    cluster.isLost = ({ kind }) => kind === 'reply'
    cluster.until(() => cluster.leaderOf(2) !== undefined)
    cluster.isLost = () => false
    t.equal(leader.state.shards.shards.length, 1)
    reply(cluster.ask(leader, auth({ kind: 'enable' })))
    for (const key of ['a', 'z']) t.equal(codeOf(cluster.ask(holder, put(key, 'v'))), 'authOutdated', key)
  },
)

t.test('a split that waits for a compaction does not hold up a change of rights', async t => {
  const { cluster, leader, holder } = apart()
  reply(cluster.ask(holder, put('k', '1')))
  const written = cluster.ask(holder, put('k', '2'))
  const revision = written.ok ? written.value.header.revision : 0
  cluster.run(1_000)
  holder.storeDelay = 20_000
  reply(cluster.ask(leader, { kind: 'compact', revision, physical: false }))
  reply(cluster.ask(leader, SPLIT))
  t.equal(codeOf(cluster.ask(leader, auth({ kind: 'enable' }))), 'ok')
  t.equal(holder.state.shards.shards.length, 1, 'the split still waits')
})

t.test('rights that a deposed leader acknowledges hold in a shard that its successor split off', async t => {
  const { cluster, leader, holder } = apart()
  const successor = cluster.nodes[2]!
  const isFence = (parcel: Parcel): boolean =>
    parcel.kind === 'request' && parcel.request.kind === 'authFence'
  cluster.isLost = isFence
  const enabling = leader.request(auth({ kind: 'enable' }))
  cluster.run(50)
  reply(cluster.ask(leader, { kind: 'moveLeader', to: successor.id, group: META_GROUP }))
  cluster.cut.add(`${successor.id}>${leader.id}`)
  successor.request(SPLIT)
  cluster.run(500)

  cluster.isLost = parcel => isFence(parcel) && parcel.kind === 'request' && parcel.group !== SHARD
  cluster.until(() => leader.results.has(enabling))
  t.equal(codeOf(leader.results.get(enabling)!), 'ok')
  cluster.until(() => cluster.leaderOf(2) !== undefined)
  for (const key of ['a', 'z']) t.equal(codeOf(cluster.ask(holder, put(key, 'v'))), 'authOutdated', key)
})

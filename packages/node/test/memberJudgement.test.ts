import { META_GROUP, nodeId, type ClientRequest, type NodeId } from '@kvorum/model'
import { encodeMetaCommand, type MemberCommand } from '@kvorum/placement'
import t from 'tap'
import { MiniCluster } from './miniCluster.js'
import { leader, reply } from './requests.js'

const change = (command: MemberCommand): ClientRequest => ({
  kind: 'meta',
  command: encodeMetaCommand(command),
})

t.test('the last member that has data stays, also without strict checks', async t => {
  const cluster = new MiniCluster({ nodes: 1 })
  const node = leader(cluster)
  cluster.until(() => node.state.groups.get(META_GROUP)?.machine.meta?.nodes[0]?.name !== '')
  const newcomer = nodeId(9n)
  const peerUrls = ['http://newcomer']
  const add = change({ kind: 'addMember', node: newcomer, peerUrls, learner: false, strict: false })
  t.equal(reply(cluster.ask(node, add)).kind, 'members')
  const removed = cluster.ask(node, change({ kind: 'removeMember', node: node.id, strict: false }))
  t.match(removed, { ok: false, error: { code: 'notEnoughStarted', outcome: 'notApplied' } })
  const other = cluster.ask(node, change({ kind: 'removeMember', node: newcomer, strict: false }))
  t.equal(reply(other).kind, 'members', 'whoever never started may go')
})

t.test('a refusal from the address of a removed member is not logged', async t => {
  const cluster = new MiniCluster()
  const node = leader(cluster)
  const [gone, staying] = cluster.nodes.filter(other => other !== node)
  gone!.kill()
  reply(cluster.ask(node, change({ kind: 'removeMember', node: gone!.id, strict: false })))
  const warningsAfter = (from: NodeId): number => {
    node.put({ kind: 'peerRefused', node: from, reason: 'unknownMember' })
    cluster.run(10)
    return node.notes.filter(text => text.includes('as an unknown member')).length
  }
  t.equal(warningsAfter(gone!.id), 0)
  t.equal(warningsAfter(staying!.id), 1)
})

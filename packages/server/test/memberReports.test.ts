import t from 'tap'
import { nodeId, type Member, type NodeId, type NodeStatus } from '@kvorum/model'
import { Questions } from '#src/node/questions.js'
import { EventLog } from '#src/overview/eventLog.js'
import { Overview } from '#src/overview/overview.js'
import type { VitalsMeter } from '#src/overview/vitals.js'
import { RevisionTimes } from '#src/past/revisionTimes.js'
import { FakeNode } from './fakeNode.js'

const id = (number: number): NodeId => nodeId(BigInt(number))

const membersUpTo = (count: number): Member[] =>
  Array.from({ length: count }, (_, at) => ({
    id: id(at + 1),
    name: `n${at + 1}`,
    learner: false,
    peerUrls: [],
    clientUrls: [],
  }))

/** The overview of one of `count` members, whose node reports `status`. */
function overviewAt(
  self: number,
  count: number,
  status: Partial<NodeStatus>,
  questions = new Questions(),
): Overview {
  const usual = new FakeNode().status()
  const node = Object.assign(new FakeNode(), {
    self: id(self),
    members: () => membersUpTo(count),
    status: () => ({ ...usual, ...status }),
    shards: () => null,
  })
  const vitals = { read: () => ({ eventLoopDelayMs: 0, diskWriteMs: 0 }) } as VitalsMeter
  const tls = () => ({ sources: [] }) as never
  const sources = { questions, events: new EventLog(), times: new RevisionTimes(), tls, quotas: null }
  return new Overview(node, null, vitals, sources)
}

t.test('a replica that is being moved is not reported as a copy of its shard', async t => {
  const [group] = new FakeNode().status().groups
  const groups = [group!, { ...group!, group: 2, inTransit: true }]
  const { members } = await overviewAt(1, 1, { groups }).cluster()
  t.strictSame(
    members[0]!.report!.replicas.map(({ shard }) => shard),
    [1],
  )
})

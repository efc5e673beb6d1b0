import t, { type Test } from 'tap'
import {
  groupId,
  LEVEL,
  nodeId,
  type Member,
  type NodeId,
  type NodeStatus,
  type PeerStatus,
  type ShardsView,
} from '@kvorum/model'
import type { TransportPort } from '@kvorum/node'
import type { Parcel, TransportEvents } from '@kvorum/peer'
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
  shards: ShardsView | null = null,
): Overview {
  const usual = { ...new FakeNode().status(), quotaBytes: 0 }
  const node = Object.assign(new FakeNode(), {
    self: id(self),
    members: () => membersUpTo(count),
    status: () => ({ ...usual, ...status }),
    shards: () => shards,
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

const IDENTITY = { incarnation: 1n, boot: 1, nonce: 1n } as never

/** The overview of member 1, which reaches member 3 only through member 2. */
function behindBrokenLink(t: Test, relayLevel: number): Overview {
  const arrivals = new Map<NodeId, TransportEvents>()
  const send = (from: NodeId, to: NodeId, parcels: readonly Parcel[]): void => {
    if (from === id(2) || to === id(2)) arrivals.get(to)!.onParcels(from, parcels)
  }
  const passOn = (from: NodeId, [parcel]: readonly Parcel[]): void => {
    if (parcel?.kind !== 'relay' || relayLevel < LEVEL) t.fail('the node got a message that is not for it')
    else send(id(2), parcel.to, [{ kind: 'relayed', from, identity: IDENTITY, message: parcel.message }])
  }
  const peerOf = (self: number, other: number): PeerStatus => {
    const peer = { node: id(other), connected: true, queuedBytes: 0, level: other === 2 ? relayLevel : LEVEL }
    return self === 2 || other === 2 ? peer : { ...peer, connected: false, through: id(2) }
  }
  const overviews = [1, 2, 3].map(self => {
    const questions = new Questions()
    arrivals.set(id(self), questions.events({ onParcels: passOn } as TransportEvents))
    questions.port({ send: (to, parcels) => send(id(self), to, parcels) } as TransportPort)
    const peers = [1, 2, 3].filter(other => other !== self).map(other => peerOf(self, other))
    return overviewAt(self, 3, { peers }, questions)
  })
  return overviews[0]!
}

t.test('a member behind a broken link answers through the member that relays', async t => {
  const overview = behindBrokenLink(t, LEVEL)
  t.strictSame((await overview.events(10)).silent, [])
  t.equal((await overview.readyMembers()).length, 3)
  const { findings } = await overview.cluster()
  t.strictSame(
    findings.map(({ code, member, subject }) => `${code} ${member} ${subject}`),
    ['linkBroken n1 n3', 'linkBroken n3 n1'],
  )
})

t.test('no question goes through a member that is too old to read it', async t => {
  t.strictSame((await behindBrokenLink(t, 4).events(10)).silent, ['n2', 'n3'])
})

t.test('the leader of a shard on other members is taken from their reports', async t => {
  const questions = new Questions()
  const { members } = await overviewAt(1, 1, {}).cluster()
  t.capture(questions, 'ask', () => Promise.resolve(JSON.stringify(members[0]!.report)))
  const view = new FakeNode().shards()
  const elsewhere = { ...view.shards[0]!, leader: 0n as const, replicas: [id(2)] }
  const shards = [elsewhere, { ...elsewhere, group: groupId(2) }]
  const peers = [{ node: id(2), connected: true, queuedBytes: 0, level: LEVEL }]
  const report = await overviewAt(1, 2, { peers, groups: [] }, questions, { ...view, shards }).cluster()
  t.strictSame(
    report.shards.map(({ leader }) => leader),
    ['2', ''],
  )
})

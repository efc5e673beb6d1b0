import t from 'tap'
import { groupId, nodeId, replicaId } from '@kvorum/model'
import type { Message } from '@kvorum/raft'
import { HeldAcks } from '#src/driver/heldAcks.js'
import type { Parcel } from '#src/state/types.js'

const LEADER = nodeId(1n)
const REPLY = { from: replicaId(2), to: replicaId(1), term: 1, kind: 'appendReply', prevIndex: 5 } as const
const parcelOf = (message: Message): Parcel => ({ kind: 'raft', group: groupId(1), message })
const EMPTY = parcelOf({ ...REPLY, rejected: false, match: 5 })
const OF_ENTRY = parcelOf({ ...REPLY, rejected: false, match: 6 })
const REJECTION = parcelOf({ ...REPLY, rejected: true, hintIndex: 4, hintTerm: 1, needSnapshot: false })

t.test('it leaves once, ahead of the next message to the same member', async t => {
  const acks = new HeldAcks()
  t.ok(acks.hold(LEADER, [EMPTY]))
  t.notOk(acks.hold(LEADER, [EMPTY]), 'a second one is not held')
  t.strictSame(acks.release(nodeId(3n), [OF_ENTRY]), [OF_ENTRY])
  t.strictSame(acks.release(LEADER, [OF_ENTRY]), [EMPTY, OF_ENTRY])
  t.strictSame(acks.release(LEADER, [OF_ENTRY]), [OF_ENTRY])
})

t.test('acknowledgements of entries and rejections are never held', async t => {
  for (const parcels of [[OF_ENTRY], [REJECTION], [EMPTY, OF_ENTRY]])
    t.notOk(new HeldAcks().hold(LEADER, parcels))
})

t.test('it does not outlive its connection', async t => {
  const acks = new HeldAcks()
  acks.hold(LEADER, [EMPTY])
  acks.drop(LEADER)
  t.strictSame(acks.release(LEADER, [OF_ENTRY]), [OF_ENTRY])
})

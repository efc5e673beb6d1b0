import t from 'tap'
import { groupId, pointRange, rangeOp, utf8, type ClientRequest } from '@kvorum/model'
import { encodeMetaCommand } from '@kvorum/placement'
import { entriesTo, holdBack, isCommand, type HeldBack } from './heldBack.js'
import { merge, metaOf, startsAt } from './merges.js'
import { get, pairs, put, reply } from './requests.js'
import { ledByFirst, puts, revisionOf, type Led } from './threeShards.js'

/** A node whose map lacks a merge asks the merged shard about its left half only. */

interface Setting extends Led {
  /** Keeps the merge from the map of `third`. */
  readonly map: HeldBack
  /** Keeps the key x locked, by a transaction that has committed at `revision`. */
  readonly end: HeldBack
  readonly revision: number
}

function lockedInRightHalf(): Setting {
  const led = ledByFirst()
  const { cluster, leader, other, third } = led
  leader.request(merge(2, 3))
  cluster.until(() => metaOf(third)!.merge !== null)
  const map = holdBack(cluster, entriesTo(third.id, 0))
  cluster.until(() => startsAt(other).length === 2)
  const end = holdBack(cluster, isCommand('end'))
  return { ...led, map, end, revision: revisionOf(cluster.ask(other, puts('a', 'x'))) }
}

const aged = (key: string, revision = 0): ClientRequest => ({
  kind: 'read',
  serializable: false,
  maxAgeMs: 60_000,
  op: rangeOp(pointRange(utf8(key)), { revision }),
})

void t.test('a read does not rely on a promise that was about other keys', async t => {
  const { cluster, third, map, end, revision } = lockedInRightHalf()
  t.ok(revisionOf(cluster.ask(third, aged('k'))) >= revision)
  map.release()
  cluster.until(() => startsAt(third).length === 2)
  const read = third.request(aged('x'))
  cluster.run(50)
  end.release()
  t.same(pairs(third.resultOf(read)), [`x=1@${revision}`])
})

void t.test('a compaction waits for the transactions of the whole shard', async t => {
  const { cluster, leader, third, map, end } = lockedInRightHalf()
  const shard = leader.state.groups.get(groupId(2))!.machine.shard!
  const revision = revisionOf(cluster.ask(leader, put('b', '1')))
  const compaction = third.request({ kind: 'compact', revision, physical: false })
  cluster.run(100)
  t.equal(shard.compactRevision, 0)
  for (const held of [map, end]) held.release()
  reply(third.resultOf(compaction))
  t.equal(shard.compactRevision, revision)
})

void t.test('a read at an acknowledged revision does not settle for an older question', async t => {
  const { cluster, leader, third } = ledByFirst()
  const entries = holdBack(cluster, entriesTo(third.id, 2))
  reply(cluster.ask(leader, put('k', '1')))
  third.request(aged('k'))
  cluster.run(20)
  const revision = revisionOf(cluster.ask(leader, put('k', '2')))
  const read = third.request(aged('k', revision))
  cluster.run(5)
  entries.release()
  t.same(pairs(third.resultOf(read)), [`k=2@${revision}`])
})

void t.test('a range does not end at a split that is applied while it waits', async t => {
  const { cluster, leader, third } = ledByFirst()
  const behind = [0, 3].map(group => holdBack(cluster, entriesTo(third.id, group)))
  for (const key of ['v', 'y']) reply(cluster.ask(leader, put(key, '1')))
  const command = encodeMetaCommand({ kind: 'splitShard', at: utf8('x'), group: null })
  reply(cluster.ask(leader, { kind: 'meta', command }))
  cluster.until(() => startsAt(leader).length === 4)
  const read = third.request(get({ start: utf8('v'), end: utf8('z') }))
  cluster.run(50)
  t.notOk(third.results.has(read))
  for (const held of behind) held.release()
  t.match(pairs(third.resultOf(read)), ['v=1', 'y=1'])
})

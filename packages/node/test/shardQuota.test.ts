import t from 'tap'
import { encodeMetaCommand } from '@kvorum/placement'
import { merge, metaOf, startsAt } from './merges.js'
import { put, reply } from './requests.js'
import { ledByFirst, revisionOf, threeShards } from './threeShards.js'

/** Each shard has a limit of its own, which follows the sizes of the others a moment later. */

const maintenance = { quotaBytes: 1_000_000 }
const kilobytes = (count: number): string => 'v'.repeat(count * 1_000)

void t.test('the bytes of an absorbed shard do not count twice', async t => {
  const { cluster, leader } = ledByFirst({ maintenance })
  for (const request of [put('a', kilobytes(200)), put('k', kilobytes(450))])
    reply(cluster.ask(leader, request))
  cluster.run(100)
  const ids = [leader.request(merge(1, 2))]
  cluster.until(() => ids.push(leader.request(put('b', '1'))) > 0 && startsAt(leader).length === 2)
  t.equal(ids.filter(id => !leader.resultOf(id).ok).length, 0)
  t.same(metaOf(leader)!.alarms.active, [])
})

void t.test('space that one shard has freed can be used in another at once', async t => {
  const { cluster, leader } = ledByFirst({ maintenance, heartbeatMs: 100 })
  reply(cluster.ask(leader, put('a', kilobytes(900))))
  const revision = revisionOf(cluster.ask(leader, put('a', '')))
  cluster.run(300)
  reply(cluster.ask(leader, { kind: 'compact', revision, physical: true }))
  cluster.run(10)
  t.match(cluster.ask(leader, put('x', kilobytes(500))), { ok: true })
  t.match(cluster.ask(leader, put('y', kilobytes(600))), { error: { code: 'noSpace' } })
})

void t.test('the alarm of a removed member is cleared, also if no member has all shards', async t => {
  const cluster = threeShards({
    nodes: 5,
    replicas: 1,
    maintenance: { ...maintenance, autoDisarmNoSpace: true },
  })
  const full = cluster.nodes.find(node => node.state.groups.size === 1 && node !== cluster.leaderOf(0))!
  const leader = cluster.leaderOf(0)!
  full.kill()
  reply(cluster.ask(leader, { kind: 'alarm', change: 'raise', member: full.id, alarm: 'noSpace' }))
  cluster.run(6_000)
  t.equal(metaOf(leader)!.alarms.active.length, 1)
  reply(
    cluster.ask(leader, {
      kind: 'meta',
      command: encodeMetaCommand({ kind: 'removeMember', node: full.id, strict: false }),
    }),
  )
  cluster.run(1_000)
  t.same(metaOf(leader)!.alarms.active, [])
})

import t from 'tap'
import { groupId } from '@kvorum/model'
import { createCompactionDuty, moveTarget } from '#src/upkeep/autoCompaction.js'
import type { AutoCompaction } from '#src/state/maintenance.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { leader, put } from './requests.js'
import { revisionOf, threeShards } from './threeShards.js'

const MINUTE = 60_000
const HOUR = 60 * MINUTE

/** The targets over `until` milliseconds where one revision is written a minute: what was compacted when. */
function targets(policy: Exclude<AutoCompaction, { kind: 'off' }>, until: number): [number, number][] {
  const duty = createCompactionDuty()
  const seen: [number, number][] = []
  for (let now = 0; now <= until; now += MINUTE / 6) {
    if (now < duty.lookAt) continue
    const before = duty.target
    moveTarget(duty, policy, now, 1 + Math.floor(now / MINUTE))
    if (duty.target !== before) seen.push([now / MINUTE, duty.target])
  }
  return seen
}

t.test(
  'periodic: after one retention, and then every retention, the revision of one retention ago',
  async t => {
    t.strictSame(targets({ kind: 'periodic', retentionMs: 10 * MINUTE }, 35 * MINUTE), [
      [10, 1],
      [20, 11],
      [30, 21],
    ])
  },
)

t.test('periodic: with more than an hour it is every hour', async t => {
  t.strictSame(targets({ kind: 'periodic', retentionMs: 3 * HOUR }, 6 * HOUR), [
    [180, 1],
    [240, 61],
    [300, 121],
    [360, 181],
  ])
})

t.test('periodic: a member that slept compacts nothing that is younger than the retention', async t => {
  const duty = createCompactionDuty()
  const policy = { kind: 'periodic', retentionMs: 10 * MINUTE } as const
  moveTarget(duty, policy, 0, 1)
  moveTarget(duty, policy, MINUTE, 5)
  moveTarget(duty, policy, HOUR, 900)
  t.equal(duty.target, 5, 'the newest of which it knows that it is old enough')
  moveTarget(duty, policy, HOUR + 5 * MINUTE, 950)
  moveTarget(duty, policy, HOUR + 10 * MINUTE, 999)
  t.equal(duty.target, 900)
})

t.test('periodic: however long the retention, what is remembered is bounded', async t => {
  const duty = createCompactionDuty()
  const policy = { kind: 'periodic', retentionMs: 1_000_000 * HOUR } as const
  for (let at = 0; at < policy.retentionMs * 2; at = duty.lookAt) moveTarget(duty, policy, at, 1)
  t.ok(duty.notes.length <= 20_002)
})

t.test('revision: every five minutes all but the newest', async t => {
  t.strictSame(targets({ kind: 'revision', keep: 10 }, 21 * MINUTE), [
    [10, 1],
    [15, 6],
    [20, 11],
  ])
})

t.test('revision: numbers that a new oracle skips do not count as kept', async t => {
  const duty = createCompactionDuty()
  const look = (revision: number, term: number): number => {
    moveTarget(duty, { kind: 'revision', keep: 100 }, duty.lookAt, revision, term)
    return duty.target
  }
  look(100, 1)
  look(200, 1)
  t.equal(look(500, 1), 400, 'one term: as in etcd')
  t.equal(look(500, 2), 400, 'an election, and no write since')
  t.equal(look(10_050, 2), 400, 'the gap shows only now')
  t.equal(look(10_100, 2), 400)
  t.equal(look(10_300, 2), 10_200, 'enough was written after the gap')
  t.equal(look(90_000, 4), 69_900, 'many writes and two elections: at most two gaps more are kept')
})

const compactRevisionOf = (node: MiniNode): number =>
  node.state.groups.get(groupId(1))!.machine.shard!.compactRevision

t.test('revision: with shards, the last changes can still be read after an election', async t => {
  const cluster = threeShards({ maintenance: { autoCompaction: { kind: 'revision', keep: 10 } } })
  const node = cluster.nodes.find(each => each !== cluster.leaderOf(0))!
  const write = (times: number): number[] =>
    Array.from({ length: times }, () => revisionOf(cluster.ask(node, put('a', 'v'))))
  const look = (): void => {
    for (const { state } of cluster.nodes) state.compactions.lookAt = cluster.now
    cluster.run(1_000)
  }
  write(1)
  look()
  write(1)
  look()
  const before = write(30)
  look()
  t.equal(compactRevisionOf(node), before.at(-11))
  cluster.ask(cluster.leaderOf(0)!, { kind: 'moveLeader', to: node.id })
  cluster.until(() => cluster.leaderOf(0) === node)
  t.ok(write(3)[0]! > before.at(-1)! + 1_000, 'revisions were skipped')
  look()
  t.ok(compactRevisionOf(node) <= before.at(-8)!)
  write(1)
  look()
  const after = write(30)
  look()
  t.equal(compactRevisionOf(node), after.at(-11), 'and compaction goes on')
})

const SECOND = { autoCompaction: { kind: 'periodic', retentionMs: 1_000 } } as const

t.test('the leader compacts for everybody; what is younger than the retention stays', async t => {
  const cluster = new MiniCluster({ maintenance: SECOND })
  const first = leader(cluster)
  const began = cluster.now
  const writtenAt = new Map<number, number>()
  for (let i = 0; cluster.now < began + 3_000; i++) {
    const result = cluster.ask(first, put('k', `${i}`))
    if (!result.ok) throw new Error(result.error.code)
    writtenAt.set(result.value.header.revision, cluster.now)
    for (const node of cluster.nodes) {
      const compacted = compactRevisionOf(node)
      if (compacted > 2)
        t.ok(
          (writtenAt.get(compacted + 1) ?? Infinity) <= cluster.now &&
            writtenAt.get(compacted)! <= cluster.now - 990,
        )
    }
  }
  const entries = (first.log.get(groupId(1)) ?? []).length
  cluster.until(() => cluster.nodes.every(node => compactRevisionOf(node) === writtenAt.size + 1), 5_000)
  const more = (first.log.get(groupId(1)) ?? []).length - entries
  t.ok(more <= 8, `one compaction of one member at a time: ${more} entries`)
  t.ok(first.notes.some(text => text.includes('--auto-compaction-retention')))
  cluster.run(3_000)
  t.equal((first.log.get(groupId(1)) ?? []).length, entries + more, 'and nothing where nothing is written')
})

t.test('it goes on when the leader is gone, and a client’s compaction is in nobody’s way', async t => {
  const cluster = new MiniCluster({ maintenance: SECOND })
  const first = leader(cluster)
  for (let i = 0; i < 20; i++) cluster.ask(first, put('k', `${i}`))
  cluster.run(900)
  first.up = false
  for (const { id } of cluster.nodes) {
    cluster.cut.add(`${first.id}>${id}`)
    cluster.cut.add(`${id}>${first.id}`)
  }
  const rest = cluster.nodes.filter(node => node !== first)
  cluster.until(() => rest.every(node => compactRevisionOf(node) === 21), 3_000)
  const next = rest.find(node => node === cluster.leaderOf(1))!
  for (let i = 0; i < 20; i++) cluster.ask(next, put('k', `${i}`))
  const compacted = cluster.ask(next, { kind: 'compact', revision: 41, physical: true })
  t.ok(compacted.ok)
  const notes = next.notes.filter(text => text.includes('--auto-compaction-retention')).length
  cluster.run(4_000)
  t.equal(next.notes.filter(text => text.includes('--auto-compaction-retention')).length, notes)
  t.ok(rest.every(node => compactRevisionOf(node) === 41))
})

for (const led of [1, 2]) {
  t.test(`it reaches shards elsewhere when the meta group's leader has only shard ${led}`, async t => {
    const cluster = threeShards({ replicas: 1, maintenance: SECOND })
    const [node, holder] = [cluster.leaderOf(led)!, cluster.leaderOf(3)!]
    cluster.ask(cluster.leaderOf(0)!, { kind: 'moveLeader', to: node.id })
    cluster.until(() => cluster.leaderOf(0) === node)
    t.strictSame(new Set(node.state.groups.keys()), new Set([0, led]))
    const revision = revisionOf(cluster.ask(holder, put('x', 'v')))
    const shard = holder.state.groups.get(groupId(3))!.machine.shard!
    cluster.run(900)
    t.ok(shard.compactRevision < revision, 'not before the retention has passed')
    cluster.run(2_000)
    t.equal(shard.compactRevision, revision)
  })
}

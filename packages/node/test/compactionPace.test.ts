import t from 'tap'
import { hasPhysicalCompaction, type Machine } from '@kvorum/machine'
import { groupId, LIMITS, pointRange, utf8 } from '@kvorum/model'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { get, leader, put } from './requests.js'
import { revisionOf } from './threeShards.js'

const CHANGES = 3_000
const PAGE_MS = 50

interface Compacted {
  /** The most versions that one page has removed. */
  readonly longestPage: number
  readonly removed: number
  readonly written: number
}

/** Compacts a long history, and calls `meanwhile` once per page. */
function compactWhile(meanwhile: (node: MiniNode) => void): Compacted {
  const cluster = new MiniCluster({ nodes: 1 })
  const node = leader(cluster)
  write(node, CHANGES)
  cluster.run(1_000)
  const revision = revisionOf(cluster.ask(node, put('a', 'last')))
  const shard = node.state.groups.get(groupId(1))!.machine.shard!
  const { counts } = shard
  const putsBefore = counts.puts
  node.storeDelay = PAGE_MS
  cluster.ask(node, { kind: 'compact', revision, physical: false })
  let longestPage = 0
  for (let pages = 0; hasPhysicalCompaction(shard) && pages < 100; pages++) {
    const before = counts.compactedVersions
    meanwhile(node)
    cluster.run(PAGE_MS)
    longestPage = Math.max(longestPage, counts.compactedVersions - before)
  }
  return { longestPage, removed: counts.compactedVersions, written: counts.puts - putsBefore }
}

function write(node: MiniNode, count: number): void {
  for (let change = 0; change < count; change++) node.request(put('a', `${change}`))
}

t.test('a member that has nothing else to do compacts in long pages', async t => {
  t.match(
    compactWhile(() => undefined),
    { longestPage: 4 * LIMITS.pageRowsMax, removed: CHANGES },
  )
})

t.test('pages stay short while clients read, or write a little', async t => {
  const short = { longestPage: LIMITS.pageRowsMax, removed: CHANGES }
  t.match(
    compactWhile(node => node.request(get(pointRange(utf8('a'))))),
    short,
  )
  t.match(
    compactWhile(node => write(node, 5)),
    short,
  )
})

t.test('a compaction removes old changes faster than clients make new ones', async t => {
  const { removed, written } = compactWhile(node => write(node, 300))
  t.equal(removed, CHANGES)
  t.ok(written > 0 && written < removed, `${written} new changes`)
})

/** A compaction begins while rows wait for a state store that takes none. They fill over half of the room for them. */
function stalledStore(): { cluster: MiniCluster; node: MiniNode; counts: Machine['counts'] } {
  const overlayBytesMax = 1_000_000
  const cluster = new MiniCluster({ nodes: 1, limits: { overlayBytesMax } })
  const node = leader(cluster)
  write(node, CHANGES)
  cluster.run(1_000)
  node.batchDelay = 1_000_000
  const revision = revisionOf(cluster.ask(node, put('large', 'v'.repeat(0.6 * overlayBytesMax))))
  cluster.ask(node, { kind: 'compact', revision, physical: false })
  return { cluster, node, counts: node.state.groups.get(groupId(1))!.machine.shard!.counts }
}

t.test('while the store is behind, a compaction waits, but not for writes that keep it behind', async t => {
  const { cluster, node, counts } = stalledStore()
  cluster.run(1_000)
  t.equal(counts.compactedVersions, 0)
  write(node, 200)
  cluster.run(1_000)
  const removed = counts.compactedVersions
  t.ok(removed >= 200 && removed < CHANGES, `${removed} versions removed`)
  cluster.run(1_000)
  t.equal(counts.compactedVersions, removed, 'and no more once the writes have ended')
})

import t from 'tap'
import { groupId } from '@kvorum/model'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put, reply } from './requests.js'

/** A log that has grown long is purged after a sync of the state store. */

const LIMITS = { snapshotEntries: 20, catchUpEntries: 5 }
const SYNC_MS = 2_000

/** The first node's store takes much longer for a batch than all these puts take. */
function writtenDuringSync(puts: number): { readonly cluster: MiniCluster; readonly slow: MiniNode } {
  const cluster = new MiniCluster({ limits: LIMITS })
  cluster.run(1_000)
  const slow = cluster.nodes[0]!
  slow.batchDelay = SYNC_MS
  for (let i = 0; i < puts; i++) reply(cluster.ask(slow, put('key', String(i))))
  return { cluster, slow }
}

function keptBy({ state }: MiniNode): number {
  const { base, lastIndex } = state.groups.get(groupId(1))!.raft!
  return lastIndex - base.index
}

t.test('writes that arrive before the sync is done do not ask for more syncs', async t => {
  const { slow } = writtenDuringSync(100)
  const { out, queue } = slow.state.flushing
  t.ok(keptBy(slow) >= 100, 'nothing is purged yet')
  t.equal([out, ...queue].filter(batch => batch?.sync).length, 1)
})

t.test('those writes are purged afterwards, even if no more follow', async t => {
  const { cluster, slow } = writtenDuringSync(100)
  cluster.run(4 * SYNC_MS)
  t.equal(keptBy(slow), LIMITS.catchUpEntries)
})

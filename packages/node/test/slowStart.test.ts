import t from 'tap'
import { groupId, utf8, type KeyRange } from '@kvorum/model'
import { merge, reshape, untilShards, valuesAt } from './merges.js'
import { MiniCluster } from './miniCluster.js'
import { put, reply } from './requests.js'

/** A node searches its store for replicas while the ones that it knows already run. */

const KEYS = 'abcdefghijkl'.split('')
const VALUES = KEYS.map(key => `${key}=1`).join(' ')
const RANGES = KEYS.map((key, at): KeyRange => ({
  start: utf8(at === 0 ? '' : key),
  end: at + 1 < KEYS.length ? utf8(KEYS[at + 1]!) : null,
}))

t.test('a shard that is absorbed during the search does not come back, and its keys stay', async t => {
  const cluster = new MiniCluster({ ranges: RANGES, oracle: true })
  const [first, , slow] = cluster.nodes
  cluster.run(1_000)
  for (const key of KEYS) reply(cluster.ask(first!, put(key, '1')))
  reshape(cluster, merge(1, 2), KEYS.length - 1)
  first!.request(merge(3, 4))
  cluster.until(() => slow!.state.groups.get(groupId(4))?.machine.revisions.transactions.frozen === true)
  slow!.kill()
  cluster.run(1_000)
  slow!.storeDelay = 50
  slow!.batchDelay = 2_000
  slow!.notes.length = 0
  slow!.restart()
  cluster.until(() => slow!.notes.includes('Shards merged'))
  t.equal(slow!.state.dormant.search, 'running', 'it applies the merge before the search has ended')
  cluster.run(10_000)
  untilShards(cluster, KEYS.length - 2)
  for (const node of cluster.nodes) t.equal(valuesAt(node), VALUES)
})

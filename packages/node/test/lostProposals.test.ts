import t from 'tap'
import { MiniCluster } from './miniCluster.js'
import { valuesAt } from './merges.js'
import { leader, put } from './requests.js'

t.test('a put in the log of a deposed leader goes to the next one, though nobody else writes', async t => {
  const cluster = new MiniCluster()
  const old = leader(cluster)
  cluster.run(100)
  for (const { id } of cluster.nodes) cluster.cut.add(`${old.id}>${id}`)
  // The next leader's first entries take the places of these, and nobody sends them again.
  for (const key of ['a', 'b', 'c']) old.request(put(key, 'given up'), 20)
  const id = old.request(put('d', '1'))
  cluster.until(() => ![undefined, old].includes(cluster.leaderOf(1)))
  cluster.run(100)
  cluster.cut.clear()
  cluster.until(() => old.results.has(id))
  t.match(old.results.get(id), { ok: true })
  t.equal(valuesAt(old), 'd=1')
})

import { leaseId, type ClientRequest } from '@kvorum/model'
import t from 'tap'
import { MiniCluster } from './miniCluster.js'
import { ALL, get, leader, pairs, put } from './requests.js'

const LEASES = Array.from({ length: 600 }, (_, at) => leaseId(BigInt(at + 1)))
const STORE_MS = 10

t.test('leases that end together share their scans, although rows reach the store meanwhile', async t => {
  const cluster = new MiniCluster({ nodes: 1, limits: { flushAfterMs: 1 } })
  const node = leader(cluster)
  const askAll = (requests: readonly ClientRequest[]): void => {
    const ids = requests.map(request => node.request(request))
    cluster.until(() => ids.every(id => node.results.get(id)?.ok === true))
  }
  askAll(LEASES.map(id => ({ kind: 'leaseGrant', id, ttl: 600 })))
  askAll([put('stays', 'a'), ...LEASES.map(id => put(`key${id}`, 'v', id))])
  node.storeDelay = STORE_MS
  const begun = cluster.now
  askAll([put('stays', 'b'), ...LEASES.map(id => ({ kind: 'leaseRevoke', id }) as const)])
  t.ok(cluster.now - begun < 10 * STORE_MS, `${cluster.now - begun} simulated ms`)
  t.same(pairs(cluster.ask(node, get(ALL))), ['stays=b@603'])
  cluster.until(() => node.state.overlay.frozen.length === 0)
})

import type { Cluster } from './cluster.js'
import { leaderChanges, probe } from './listTrials.js'
import { METHOD, putRequest } from './messages.js'
import { ResidentPeak } from './processes.js'
import { figure } from './table.js'

export const BURST_HEAD = ['failed', 'seconds', 'slowest small put s', 'leader changes', 'peak MB']

/** What a burst costs the leader and another client. `burst` resolves with the number of its requests that failed. */
export async function measureBurst(cluster: Cluster, burst: () => Promise<number>): Promise<string[]> {
  const leader = await cluster.leader()
  const connection = await cluster.connect(leader)
  const changes = await leaderChanges(cluster, leader)
  const peak = new ResidentPeak(() => [cluster.pid(leader)], 'RssAnon')
  const begun = performance.now()
  let isOver = false
  const puts = probe(connection, METHOD.put, putRequest(Buffer.from('small'), Buffer.of(1)), () => isOver)
  const failed = await burst()
  const seconds = (performance.now() - begun) / 1_000
  isOver = true
  const small = await puts
  connection.close()
  return [
    String(failed + small.failed),
    figure(seconds),
    figure(small.max / 1_000),
    String((await leaderChanges(cluster, leader)) - changes),
    figure(peak.stop() / 1e6),
  ]
}

import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { figure, markdownTable } from '../table.js'
import { clientOf, costOf, times } from './work.js'

const PUTS = 20

export async function manyWatchers(clusters: Clusters, count: number): Promise<string> {
  const cluster = await clusters.start({ system: 'ours', nodes: 3 })
  const few = Math.ceil(count / 10)
  // Warms the code up.
  await rowOf(cluster, few)
  return markdownTable(
    ['watchers of one key', 'ms until all have a put', 'CPU µs per event'],
    [await rowOf(cluster, few), await rowOf(cluster, count)],
  )
}

async function rowOf(cluster: Cluster, count: number): Promise<string[]> {
  const clients = await Promise.all(cluster.pids.map((_, member) => clientOf(cluster, member)))
  const watchers: AsyncIterator<unknown>[] = []
  await times(count, number => {
    const watcher = clients[number % clients.length]!.watch('key')
    watchers.push(watcher[Symbol.asyncIterator]())
    return watcher.started
  })
  const { seconds, cpu } = await costOf(cluster, async () => {
    for (let put = 0; put < PUTS; put++) {
      await clients[0]!.put('key', 'v'.repeat(256))
      const told = await Promise.all(watchers.map(watcher => watcher.next()))
      if (told.some(({ done }) => done === true)) throw new Error('a watch has ended')
    }
  })
  await Promise.all(clients.map(client => client.close()))
  return [String(count), figure((seconds / PUTS) * 1e3), figure((cpu / PUTS / count) * 1e6)]
}

import type { KvorumClient, Watcher } from '@kvorum/client'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { figure, markdownTable } from '../table.js'
import { clientOf, costOf, times } from './work.js'

const PUTS = 20_000
const VALUE = 'v'.repeat(256)

/** Watchers whose keys rarely change: what they cost other puts, and how they catch up after missing these. */
export async function quietWatchers(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const watchers of [Math.ceil(count / 10), count]) {
    const cluster = await clusters.start({ system: 'ours', nodes: 3 })
    rows.push(await rowOf(cluster, watchers))
    await clusters.close(cluster)
  }
  return markdownTable(
    [
      'watchers of a prefix each',
      'CPU µs per put without them',
      'with them',
      's until all have resumed',
      'CPU s for that',
    ],
    rows,
  )
}

const prefixOf = (number: number): string => `/registry/services/${number}/`

async function rowOf(cluster: Cluster, count: number): Promise<string[]> {
  const clients = await Promise.all(cluster.pids.map((_, member) => clientOf(cluster, member)))
  const writer = clients[0]!
  const watchAll = (from: number): Watcher[] =>
    Array.from({ length: count }, (_, number) =>
      clients[number % clients.length]!.watch({ prefix: prefixOf(number) }, { from }),
    )
  // Warms the code up.
  await putCost(cluster, writer)
  const alone = await putCost(cluster, writer)
  const { revision } = await writer.put('mark', '')
  const watchers = watchAll(revision + 1)
  await Promise.all(watchers.map(({ started }) => started))
  const watched = await putCost(cluster, writer)
  await Promise.all(watchers.map(watcher => watcher.close()))

  await times(count, number => writer.put(`${prefixOf(number)}key`, VALUE))
  const { seconds, cpu } = await costOf(cluster, () => Promise.all(watchAll(revision + 1).map(firstEvent)))
  await Promise.all(clients.map(client => client.close()))
  return [String(count), ...[alone, watched, seconds, cpu].map(figure)]
}

/** In µs. The keys lie between the watched prefixes. */
async function putCost(cluster: Cluster, writer: KvorumClient): Promise<number> {
  const { cpu } = await costOf(cluster, () =>
    times(PUTS, number => writer.put(`/registry/services/${number}`, VALUE)),
  )
  return (cpu / PUTS) * 1e6
}

async function firstEvent(watcher: Watcher): Promise<void> {
  const { done } = await watcher[Symbol.asyncIterator]().next()
  if (done === true) throw new Error('a watch has ended')
}

import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { ResidentPeak } from '../processes.js'
import { figure, markdownTable } from '../table.js'
import { clientOf, costOf, times } from './work.js'

const PUTS_PER_SHARD = 200
const VALUE = Buffer.alloc(10_240)
const AWAY = 2
const PATIENCE_MS = 600_000

const prefixOf = (shard: number): string => `${String(shard).padStart(4, '0')}/`

/** While a member is down, one shard after the other is busy for a moment. Each has a watcher. Then the member returns. */
export async function outage(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const shards of [Math.ceil(count / 10), count]) {
    const starts = Array.from({ length: shards - 1 }, (_, at) => prefixOf(at + 1))
    const flags = [`--initial-split-keys=${starts.join()}`, `--quota-backend-bytes=${2 ** 35}`]
    const cluster = await clusters.start({ system: 'ours', nodes: 3, flags })
    await cluster.stop(AWAY, 'SIGTERM')
    const away = await writeEach(cluster, shards)
    rows.push([String(shards), ...[away, ...(await bringBack(cluster))].map(figure)])
    await clusters.close(cluster)
  }
  return markdownTable(
    ['shards', 'peak MB in the outage', 'catch-up s', 'peak MB of the others', 'of the returning one'],
    rows,
  )
}

const peakOf = (cluster: Cluster, members: readonly number[]): ResidentPeak =>
  new ResidentPeak(() => members.map(member => cluster.pid(member)), 'RssAnon')

async function writeEach(cluster: Cluster, shards: number): Promise<number> {
  await using db = await clientOf(cluster, 0)
  await times(shards, shard => db.watch(`${prefixOf(shard)}quiet`).started)
  const peak = peakOf(cluster, [0, 1])
  await times(shards * PUTS_PER_SHARD, at => db.put(prefixOf(Math.floor(at / PUTS_PER_SHARD)) + at, VALUE))
  return peak.stop() / 1e6
}

async function bringBack(cluster: Cluster): Promise<number[]> {
  cluster.spawn(AWAY)
  const peaks = [peakOf(cluster, [0, 1]), peakOf(cluster, [AWAY])]
  const { seconds } = await costOf(cluster, () => cluster.ready(AWAY, PATIENCE_MS))
  return [seconds, ...peaks.map(peak => peak.stop() / 1e6)]
}

import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { ResidentPeak } from '../processes.js'
import { randomPuts, type KeySpace } from '../requests.js'
import { figure, markdownTable } from '../table.js'
import { costOf, times } from './work.js'

const SHARDS = 100
/** Ten thousand in each shard. */
const SPACE: KeySpace = { prefix: 'shard/', keys: SHARDS * 10_000, valueBytes: 1_024 }
const FLAGS = [`--quota-backend-bytes=${2 ** 35}`]
const PATIENCE_MS = 600_000

/** A member is killed, and starts with the logs of all its shards. */
export async function longLogs(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const puts of [Math.ceil(count / 10), count]) {
    const cluster = await clusters.start({ system: 'ours', nodes: 3, shards: SHARDS, flags: FLAGS })
    await putEvenly(cluster, puts)
    await cluster.stop(0, 'SIGKILL')
    const logBytes = largestLog(cluster)
    cluster.spawn(0)
    const peak = new ResidentPeak(() => [cluster.pid(0)], 'RssAnon')
    const { seconds } = await costOf(cluster, () => cluster.ready(0, PATIENCE_MS))
    rows.push([String(puts), String(SHARDS), ...[logBytes / 1e6, seconds, peak.stop() / 1e6].map(figure)])
    await clusters.close(cluster)
  }
  return markdownTable(['puts', 'shards', 'log MB', 'restart s', 'memory for the start MB'], rows)
}

async function putEvenly(cluster: Cluster, count: number): Promise<void> {
  const connection = await cluster.connect(0)
  const { path, next } = randomPuts(SPACE, 1)
  await times(
    count,
    () =>
      new Promise<void>((resolve, reject) => {
        connection.request({
          path,
          message: next(),
          done: ({ status, text }) => (status === 0 ? resolve() : reject(new Error(`a put failed: ${text}`))),
        })
      }),
  )
  connection.close()
}

function largestLog({ directory }: Cluster): number {
  const bytes = new Map<string, number>()
  for (const { name, parentPath } of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!name.endsWith('.wal')) continue
    const size = statSync(join(parentPath, name), { throwIfNoEntry: false })?.size ?? 0
    bytes.set(parentPath, (bytes.get(parentPath) ?? 0) + size)
  }
  return Math.max(...bytes.values())
}

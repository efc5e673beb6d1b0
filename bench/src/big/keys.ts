import { readdirSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { fill } from '../fill.js'
import { closedLoop } from '../load.js'
import { ResidentPeak } from '../processes.js'
import { randomPuts, randomReads, type KeySpace, type Requests } from '../requests.js'
import { figure, markdownTable } from '../table.js'
import { costOf } from './work.js'

const LOAD = { warmupMs: 10_000, measureMs: 15_000 }
const IN_FLIGHT = 256
/** Of one core, for all members. */
const IDLE_SHARE = 0.3

export async function manyKeys(clusters: Clusters, count: number, distinct: boolean): Promise<string> {
  const rows: string[][] = []
  for (const keys of [Math.ceil(count / 100), count]) {
    const cluster = await clusters.start({
      system: 'ours',
      nodes: 3,
      flags: [`--quota-backend-bytes=${2 ** 33 + keys * 1024}`],
    })
    rows.push(await rowOf(cluster, { prefix: 'big/', keys, valueBytes: 256, distinct }))
    await clusters.close(cluster)
  }
  return markdownTable(
    ['keys', 'written in s', 'reads/s', 'puts/s', 'restart s', 'peak RSS MB', 'without mapped files'],
    rows,
  )
}

async function rowOf(cluster: Cluster, space: KeySpace): Promise<string[]> {
  const peaks = [new ResidentPeak(() => cluster.pids), new ResidentPeak(() => cluster.pids, 'RssAnon')]
  const connection = await cluster.connect(await cluster.leader())
  const written = await costOf(cluster, () => fill(connection, space))
  connection.close()
  // LevelDB is still merging tables.
  while ((await costOf(cluster, () => sleep(1_000))).cpu > IDLE_SHARE);
  const rates = [await rateOf(cluster, randomReads(space, 1)), await rateOf(cluster, randomPuts(space, 2))]
  await cluster.stop(0, 'SIGKILL')
  cluster.spawn(0)
  const restart = await costOf(cluster, () => cluster.ready(0, 300_000))
  return [
    String(space.keys),
    ...[written.seconds, ...rates, restart.seconds, ...peaks.map(peak => peak.stop() / 1e6)].map(figure),
  ]
}

/** Writing the keys takes minutes, and some virtual machines drop pages from their cache that were idle for so long. */
async function cacheTables({ directory }: Cluster): Promise<void> {
  const tables = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter(name =>
    name.endsWith('.ldb'),
  )
  // A table may be merged meanwhile.
  for (const name of tables) await readFile(join(directory, name)).catch(() => null)
}

async function rateOf(cluster: Cluster, requests: Requests): Promise<number> {
  await cacheTables(cluster)
  const connections = await Promise.all(cluster.pids.map((_, member) => cluster.connect(member)))
  const { perSecond, failed, firstFailure } = await closedLoop(
    { ...LOAD, requests, connections },
    IN_FLIGHT,
    {},
  )
  for (const connection of connections) connection.close()
  if (failed > 0) console.log(`${failed} requests failed: ${firstFailure}`)
  return perSecond
}

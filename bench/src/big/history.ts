import { setTimeout as sleep } from 'node:timers/promises'
import { RawClient } from '@kvorum/client'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { HOST } from '../loopback.js'
import { METRIC, metricMax } from '../metrics.js'
import { figure, markdownTable } from '../table.js'
import { clientOf, costOf, times } from './work.js'

const SHARDS = 100
/** Of ten changes in the history, nine are of the first shard. */
const BUSY_PER_OTHER = 9
const AWAY = 2
/** Logs are so short that these writes to a shard make a snapshot necessary. */
const MISSED = 100
const FLAGS = ['--snapshot-count=20', '--snapshot-catchup-entries=10']
const PATIENCE_MS = 900_000

/** A member comes back that needs a snapshot of every shard. */
export async function longHistory(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const revisions of [Math.ceil(count / 10), count]) {
    const cluster = await clusters.start({ system: 'ours', nodes: 3, flags: FLAGS })
    const db = await clientOf(cluster, 0)
    await times(revisions, number => db.put(keyOfChange(number), 'value'))
    await splitAll(cluster)
    await cluster.stop(AWAY, 'SIGTERM')
    await times(SHARDS * MISSED, number => db.put(keyIn(number % SHARDS, 0), 'missed'))
    const { seconds, cpu } = await costOf(cluster, () => comeBack(cluster))
    rows.push([String(revisions), String(SHARDS), figure(seconds), figure(cpu)])
    await db.close()
    await clusters.close(cluster)
  }
  return markdownTable(['revisions', 'shards', 'caught up in s', 'CPU s'], rows)
}

const keyIn = (shard: number, number: number): string => `${String(shard).padStart(3, '0')}/${number}`

function keyOfChange(number: number): string {
  const round = Math.floor(number / (BUSY_PER_OTHER + 1))
  const isBusy = number % (BUSY_PER_OTHER + 1) < BUSY_PER_OTHER
  return keyIn(isBusy ? 0 : 1 + (round % (SHARDS - 1)), number % 1_000)
}

async function splitAll(cluster: Cluster): Promise<void> {
  const client = new RawClient({ endpoints: `http://${HOST}:${cluster.port(0)}`, timeoutMs: PATIENCE_MS })
  const isSteady = async (): Promise<boolean> =>
    (await client.call('kvorum.v1.Shard/List', {})).shards.every(({ state }) => state === 0)
  for (let shard = 1; shard < SHARDS; shard++) {
    await client.call('kvorum.v1.Shard/Split', { at: Buffer.from(keyIn(shard, 0)) })
    while (!(await isSteady())) await sleep(10)
  }
  await client.close()
}

async function comeBack(cluster: Cluster): Promise<void> {
  cluster.spawn(AWAY)
  await cluster.answers(AWAY, PATIENCE_MS)
  for (const end = performance.now() + PATIENCE_MS; performance.now() < end; await sleep(250)) {
    const installed = metricMax(await cluster.metrics(AWAY), METRIC.snapshotsInstalled)
    if (installed >= SHARDS) return cluster.ready(AWAY, PATIENCE_MS)
  }
  throw new Error(`the member has not installed ${SHARDS} snapshots within ${PATIENCE_MS} ms`)
}

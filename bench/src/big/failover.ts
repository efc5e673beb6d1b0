import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import type { Http2Connection } from '../http2/connection.js'
import { METHOD, putRequest } from '../messages.js'
import { figure, markdownTable, median } from '../table.js'

const ROUNDS = 5
const PATIENCE_MS = 120_000
const CALL_MS = 10_000
const RETRY_MS = 20
/** For the member that came back to catch up. */
const REST_MS = 3_000

/** The leader of the meta group is killed, and a put to each shard is sent to another member until it succeeds. */
export async function failover(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const shards of new Set([1, Math.ceil(count / 10), count])) {
    const cluster = await clusters.start({ system: 'ours', nodes: 3, shards })
    const seconds: number[] = []
    while (seconds.length < ROUNDS) seconds.push(await killLeader(cluster, shards))
    rows.push([String(shards), figure(median(seconds)), figure(Math.max(...seconds))])
    await clusters.close(cluster)
  }
  return markdownTable(['shards', `s until all take puts, median of ${ROUNDS}`, 'worst'], rows)
}

async function killLeader(cluster: Cluster, shards: number): Promise<number> {
  await sleep(REST_MS)
  const leader = await cluster.leader(PATIENCE_MS)
  const connection = await cluster.connect((leader + 1) % 3)
  await putToAll(connection, shards)
  const start = performance.now()
  await cluster.stop(leader, 'SIGKILL')
  await putToAll(connection, shards)
  const seconds = (performance.now() - start) / 1_000
  connection.close()
  cluster.spawn(leader)
  await cluster.ready(leader, PATIENCE_MS)
  return seconds
}

const putToAll = (connection: Http2Connection, shards: number): Promise<unknown> =>
  Promise.all(Array.from({ length: shards }, (_, shard) => putTo(connection, shard)))

async function putTo(connection: Http2Connection, shard: number): Promise<void> {
  const request = putRequest(Buffer.from(`shard/${String(shard).padStart(6, '0')}`), Buffer.from('v'))
  const deadline = performance.now() + PATIENCE_MS
  for (;;) {
    try {
      await connection.call(METHOD.put, request, CALL_MS)
      return
    } catch (error) {
      if (performance.now() > deadline) throw error
      await sleep(RETRY_MS)
    }
  }
}

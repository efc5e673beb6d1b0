import type { KvorumClient } from '@kvorum/client'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { spaceOfShard } from '../shardLoads.js'
import { figure, markdownTable } from '../table.js'
import { clientOf, costOf } from './work.js'

/** Of each writer. */
const PUTS = 200
const WRITERS = [1, 16]
const READY_MS = 120_000

/** One watcher of all keys, at another member than the writers, who spread their puts over all shards. */
export async function wideWatch(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const shards of [Math.ceil(count / 10), count]) {
    const cluster = await clusters.start({ system: 'ours', nodes: 3, shards })
    for (let member = 0; member < cluster.size; member++) await cluster.ready(member, READY_MS)
    rows.push(...(await rowsOf(cluster, shards)))
    await clusters.closeAll()
  }
  return markdownTable(['watched shards', 'writers', 'ms from put to event', 'CPU µs per put'], rows)
}

async function rowsOf(cluster: Cluster, shards: number): Promise<string[][]> {
  const [writer, reader] = await Promise.all([clientOf(cluster, 0), clientOf(cluster, 1)])
  const putAndSee = await watchAll(writer, reader)
  let next = 0
  const write = async (): Promise<void> => {
    for (let put = 0; put < PUTS; put++)
      await putAndSee(`${spaceOfShard(next % shards, 1, 0).prefix}${next++}`)
  }
  // Warms the code up, and lends the writer's session to every shard.
  while (next < Math.max(shards, 10 * PUTS)) await Promise.all(Array.from({ length: 16 }, write))
  const rows: string[][] = []
  for (const writers of WRITERS) {
    const { seconds, cpu } = await costOf(cluster, () => Promise.all(Array.from({ length: writers }, write)))
    rows.push([
      `${shards}`,
      `${writers}`,
      figure((seconds / PUTS) * 1e3),
      figure((cpu / PUTS / writers) * 1e6),
    ])
  }
  await Promise.all([writer.close(), reader.close()])
  return rows
}

/** Returns a function that puts a key, and waits until the watcher has its event. */
async function watchAll(
  writer: KvorumClient,
  reader: KvorumClient,
): Promise<(key: string) => Promise<unknown>> {
  const waiting = new Map<string, () => void>()
  const watcher = reader.watch({ prefix: 'shard/' })
  await watcher.started
  const pass = async (): Promise<void> => {
    for await (const { entry } of watcher) waiting.get(Buffer.from(entry.key).toString())?.()
  }
  void pass()
  return key => Promise.all([new Promise<void>(seen => waiting.set(key, seen)), writer.put(key, 'value')])
}

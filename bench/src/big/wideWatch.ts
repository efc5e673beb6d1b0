import type { KvorumClient } from '@kvorum/client'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { spaceOfShard } from '../shardLoads.js'
import { figure, markdownTable } from '../table.js'
import { clientOf, costOf } from './work.js'

/** Of each writer. */
const PUTS = 200
const WRITERS = [1, 16]
/** With three replicas, a member of three has all shards, and a member of five lacks two in five. */
const MEMBERS = [3, 5]
const READY_MS = 120_000

interface Cost {
  readonly ms: number
  readonly cpuMs: number
}

/** One watcher of all keys, at another member than the writers, who spread their puts over all shards. */
export async function wideWatch(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const nodes of MEMBERS)
    for (const shards of [Math.ceil(count / 10), count]) {
      const cluster = await clusters.start({ system: 'ours', nodes, shards, flags: ['--replicas=3'] })
      for (let member = 0; member < cluster.size; member++) await cluster.ready(member, READY_MS)
      rows.push(...(await rowsOf(cluster, shards)))
      await clusters.closeAll()
    }
  return markdownTable(
    ['members', 'shards', 'writers', 'ms per put', 'ms to its event', 'CPU ms per put', 'with the watcher'],
    rows,
  )
}

async function rowsOf(cluster: Cluster, shards: number): Promise<string[][]> {
  const [writer, reader] = await Promise.all([clientOf(cluster, 0), clientOf(cluster, 1)])
  let next = 0
  const nextKey = (): string => `${spaceOfShard(next % shards, 1, 0).prefix}${next++}`
  const unwatched = await costsOf(cluster, () => writer.put(nextKey(), 'value'))
  const putAndSee = await watchAll(writer, reader)
  const watched = await costsOf(cluster, () => putAndSee(nextKey()))
  await Promise.all([writer.close(), reader.close()])
  return WRITERS.map((writers, at) => {
    const [without, within] = [unwatched[at]!, watched[at]!]
    const figures = [without.ms, within.ms, without.cpuMs, within.cpuMs].map(figure)
    return [cluster.size, shards, writers].map(String).concat(figures)
  })
}

/** Of one put, for each number of writers. */
async function costsOf(cluster: Cluster, put: () => Promise<unknown>): Promise<Cost[]> {
  const write = async (): Promise<void> => {
    for (let done = 0; done < PUTS; done++) await put()
  }
  const writeAll = (writers: number): Promise<unknown> => Promise.all(Array.from({ length: writers }, write))
  // Warms the code up, and lends the writer's session to the shards.
  await writeAll(Math.max(...WRITERS))
  const costs: Cost[] = []
  for (const writers of WRITERS) {
    const { seconds, cpu } = await costOf(cluster, () => writeAll(writers))
    costs.push({ ms: (seconds / PUTS) * 1e3, cpuMs: (cpu / PUTS / writers) * 1e3 })
  }
  return costs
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

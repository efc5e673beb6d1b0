import { RawClient } from '@kvorum/client'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { HOST } from '../loopback.js'
import { keyOf } from '../requests.js'
import { spaceOfShard } from '../shardLoads.js'
import { figure, markdownTable } from '../table.js'
import { clientOf, costOf, times } from './work.js'

const SHARDS = [10, 100]
/** With three replicas, a member of three has all shards, and a member of five lacks two in five. */
const MEMBERS = [3, 5]
const VALUE = 'v'.repeat(256)
const PATIENCE_MS = 900_000

/** Keys are written to all shards in turn. A member saves them before and after a compaction, and replays them to a watcher. */
export async function backups(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const shards of SHARDS)
    for (const nodes of MEMBERS) {
      const cluster = await clusters.start({ system: 'ours', nodes, shards, flags: ['--replicas=3'] })
      rows.push([count, shards, nodes].map(String).concat(await trial(cluster, shards, count)))
      await clusters.close(cluster)
    }
  return markdownTable(
    ['keys', 'shards', 'members', 's to save', 's to save compacted', 's to watch all'],
    rows,
  )
}

async function trial(cluster: Cluster, shards: number, count: number): Promise<string[]> {
  const db = await clientOf(cluster, 0)
  await times(count, number => db.put(keyOf(spaceOfShard(number % shards, count, 0), number), VALUE))
  await db.close()
  const client = new RawClient({ endpoints: `http://${HOST}:${cluster.port(0)}`, timeoutMs: PATIENCE_MS })
  const whole = await costOf(cluster, () => save(client))
  const watched = await costOf(cluster, () => watchAll(client, count))
  const { header } = await client.call('etcdserverpb.KV/Range', { key: Buffer.from('any') })
  await client.call('etcdserverpb.KV/Compact', { revision: header!.revision, physical: true })
  const compacted = await costOf(cluster, () => save(client))
  await client.close()
  return [whole, compacted, watched].map(({ seconds }) => figure(seconds))
}

async function save(client: RawClient): Promise<void> {
  const stream = await client.stream('etcdserverpb.Maintenance/Snapshot')
  stream.send({})
  stream.halfClose()
  let bytes = 0
  for await (const { blob } of stream) bytes += blob.length
  if (bytes === 0) throw new Error('the snapshot is empty')
}

async function watchAll(client: RawClient, count: number): Promise<void> {
  const stream = await client.stream('etcdserverpb.Watch/Watch')
  stream.send({ create_request: { key: Buffer.of(0), range_end: Buffer.of(0), start_revision: 1 } })
  let left = count
  for await (const { events, canceled } of stream) {
    left -= events.length
    if (left <= 0 || canceled) break
  }
  if (left > 0) throw new Error(`the watch ended ${left} events early`)
}

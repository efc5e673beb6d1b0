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

/** A member makes a snapshot file of keys that were written to all shards in turn, before and after a compaction. */
export async function backups(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const shards of SHARDS)
    for (const nodes of MEMBERS) {
      const cluster = await clusters.start({ system: 'ours', nodes, shards, flags: ['--replicas=3'] })
      rows.push([count, shards, nodes].map(String).concat(await trial(cluster, shards, count)))
      await clusters.close(cluster)
    }
  return markdownTable(['keys', 'shards', 'members', 's with history', 'CPU s', 's compacted', 'CPU s'], rows)
}

async function trial(cluster: Cluster, shards: number, count: number): Promise<string[]> {
  const db = await clientOf(cluster, 0)
  await times(count, number => db.put(keyOf(spaceOfShard(number % shards, count, 0), number), VALUE))
  await db.close()
  const client = new RawClient({ endpoints: `http://${HOST}:${cluster.port(0)}`, timeoutMs: PATIENCE_MS })
  const whole = await costOf(cluster, () => save(client))
  const { header } = await client.call('etcdserverpb.KV/Range', { key: Buffer.from('any') })
  await client.call('etcdserverpb.KV/Compact', { revision: header!.revision, physical: true })
  const compacted = await costOf(cluster, () => save(client))
  await client.close()
  return [whole.seconds, whole.cpu, compacted.seconds, compacted.cpu].map(figure)
}

async function save(client: RawClient): Promise<void> {
  const stream = await client.stream('etcdserverpb.Maintenance/Snapshot')
  stream.send({})
  stream.halfClose()
  let bytes = 0
  for await (const { blob } of stream) bytes += blob.length
  if (bytes === 0) throw new Error('the snapshot is empty')
}

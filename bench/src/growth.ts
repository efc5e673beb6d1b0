import { setTimeout as sleep } from 'node:timers/promises'
import { RawClient } from '@kvorum/client'
import type { Cluster } from './cluster.js'
import { Clusters } from './clusters.js'
import { fill } from './fill.js'
import { HOST } from './loopback.js'
import { machineLine } from './machine.js'
import type { Requests } from './requests.js'
import { shardPuts, spaceOfShard } from './shardLoads.js'
import { figure, markdownTable } from './table.js'

/** What the balancer does by itself under a steady load: it fills two new members, and then splits a hot shard. */

const SPACES = Array.from({ length: 10 }, (_, shard) => spaceOfShard(shard, 10_000, 256))
const WRITERS = 12
const PAUSE_MS = 10
const PATIENCE_MS = 300_000

/** A row for the time that `change` takes. Puts go to the first three members, and none is sent twice. */
async function underLoad(
  cluster: Cluster,
  requests: Requests,
  title: string,
  change: () => Promise<void>,
): Promise<string[]> {
  const puts = { ok: 0, failed: 0, slowest: 0, goOn: true }
  const write = async (member: number): Promise<void> => {
    const connection = await cluster.connect(member)
    while (puts.goOn) {
      const sent = performance.now()
      await connection.call(requests.path, requests.next(), 10_000).then(
        () => puts.ok++,
        () => puts.failed++,
      )
      puts.slowest = Math.max(puts.slowest, performance.now() - sent)
      await sleep(PAUSE_MS)
    }
    connection.close()
  }
  const start = performance.now()
  const writers = Array.from({ length: WRITERS }, (_, at) => write(at % 3))
  await Promise.all([...writers, change().finally(() => (puts.goOn = false))])
  return [
    title,
    figure((performance.now() - start) / 1_000),
    String(puts.ok),
    String(puts.failed),
    figure(puts.slowest),
  ]
}

/** Until there are so many shards, and no member has or leads two more than another. */
async function evenWith(client: RawClient, count: number): Promise<void> {
  const isEven = (numbers: readonly number[]): boolean => Math.max(...numbers) - Math.min(...numbers) < 2
  for (const end = performance.now() + PATIENCE_MS; ; await sleep(500)) {
    const { shards, nodes } = await client.call('kvorum.v1.Shard/List', {})
    const [held, led] = [nodes.map(node => node.shards), nodes.map(node => node.leads)]
    if (shards.length >= count && shards.every(({ state }) => state === 0) && isEven(held) && isEven(led))
      return
    if (performance.now() > end)
      throw new Error(`the members still have ${held.join()} shards, and lead ${led.join()}`)
  }
}

const clusters = new Clusters()
const keys = SPACES.slice(1).map(({ prefix }) => prefix)
const cluster = await clusters.start({
  system: 'ours',
  nodes: 3,
  flags: ['--replicas=3', `--initial-split-keys=${keys.join()}`],
})
const client = new RawClient({ endpoints: `http://${HOST}:${cluster.port(0)}` })
const connection = await cluster.connect(0)
for (const space of SPACES) await fill(connection, space)
const rows = [
  await underLoad(cluster, shardPuts(SPACES, 1), 'from three members to five', async () => {
    while (cluster.size < 5)
      await cluster.add(url => client.call('etcdserverpb.Cluster/MemberAdd', { peerURLs: [url] }))
    await evenWith(client, SPACES.length)
  }),
  await underLoad(cluster, shardPuts(SPACES.slice(3, 4), 2), 'a hot shard is split', () =>
    evenWith(client, SPACES.length + 1),
  ),
]
console.log(`${machineLine()}. ${SPACES.length} shards of ${SPACES[0]!.keys} keys, three replicas each.\n`)
console.log(markdownTable(['change', 's until balanced', 'puts', 'failed', 'slowest put ms'], rows))
connection.close()
await client.close()
await clusters.closeAll()

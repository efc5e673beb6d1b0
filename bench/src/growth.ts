import { setTimeout as sleep } from 'node:timers/promises'
import { RawClient } from '@kvorum/client'
import type { Cluster } from './cluster.js'
import { Clusters } from './clusters.js'
import { fill } from './fill.js'
import { HOST } from './loopback.js'
import { machineLine } from './machine.js'
import type { KeySpace, Requests } from './requests.js'
import { shardPuts, spaceOfShard } from './shardLoads.js'
import { figure, markdownTable } from './table.js'

/** What the balancer does by itself under a steady load: it fills two new members, and spreads hot keys and ranges. */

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

const listShards = (client: RawClient) => client.call('kvorum.v1.Shard/List', {})
type Listing = Awaited<ReturnType<typeof listShards>>

/** The leader of each shard that has keys of the space. */
const leadersOf = ({ shards }: Listing, { prefix }: KeySpace): string[] =>
  shards
    .filter(({ start }) => Buffer.from(start).toString('latin1').startsWith(prefix))
    .map(({ leader_id }) => String(leader_id))

/** All leaders are known, and none has more than half of the shards. */
const areSpread = (leaders: readonly string[]): boolean =>
  !leaders.includes('0') &&
  leaders.every(leader => leaders.filter(other => other === leader).length <= leaders.length / 2)

/** Waits until nothing moves, no member has or leads two shards more than another, and the shards of `hot` are spread. */
async function balanced(client: RawClient, hot: readonly KeySpace[]): Promise<void> {
  const isEven = (numbers: readonly number[]): boolean => Math.max(...numbers) - Math.min(...numbers) < 2
  for (const end = performance.now() + PATIENCE_MS; ; await sleep(500)) {
    const listing = await listShards(client)
    const [held, led] = [listing.nodes.map(node => node.shards), listing.nodes.map(node => node.leads)]
    const leaders = hot.flatMap(space => leadersOf(listing, space))
    const isSteady = listing.shards.every(({ state }) => state === 0)
    if (isSteady && isEven(held) && isEven(led) && areSpread(leaders)) return
    if (performance.now() > end)
      throw new Error(
        `the members still have ${held.join()} shards and lead ${led.join()}; the hot ones are led by [${leaders.join()}]`,
      )
  }
}

/** One key each in two shards that have the same leader. A single key cannot be split. */
function keysOfOneLeader(listing: Listing): KeySpace[] {
  const leaderOf = (space: KeySpace): string | undefined => leadersOf(listing, space)[0]
  const together = SPACES.map(space => SPACES.filter(other => leaderOf(other) === leaderOf(space)))
  const pair = together.find(spaces => spaces.length > 1)!.slice(0, 2)
  // Puts go to the first half of a space.
  return pair.map(space => ({ ...space, keys: 2 }))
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
const growth = await underLoad(cluster, shardPuts(SPACES, 1), 'from three members to five', async () => {
  while (cluster.size < 5)
    await cluster.add(url => client.call('etcdserverpb.Cluster/MemberAdd', { peerURLs: [url] }))
  await balanced(client, [])
})
const hotKeys = keysOfOneLeader(await listShards(client))
const hotRange = SPACES.slice(-1)
const rows = [
  growth,
  await underLoad(cluster, shardPuts(hotKeys, 2), 'two hot keys get different leaders', () =>
    balanced(client, hotKeys),
  ),
  await underLoad(cluster, shardPuts(hotRange, 3), 'a hot range is split and spread', () =>
    balanced(client, hotRange),
  ),
]
console.log(`${machineLine()}. ${SPACES.length} shards of ${SPACES[0]!.keys} keys, three replicas each.\n`)
console.log(markdownTable(['change', 's until balanced', 'puts', 'failed', 'slowest put ms'], rows))
connection.close()
await client.close()
await clusters.closeAll()

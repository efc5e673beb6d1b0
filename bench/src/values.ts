import { randomBytes } from 'node:crypto'
import { parseArgs } from 'node:util'
import { connect, RawClient } from '@kvorum/client'
import type { Cluster } from './cluster.js'
import { Clusters } from './clusters.js'
import { BURST_HEAD, measureBurst } from './burstCost.js'
import { useEtcd } from './etcd.js'
import { HOST } from './loopback.js'
import { machineLine, versionOf } from './machine.js'
import { positive } from './options.js'
import { markdownTable } from './table.js'
import { PREFIX, READS, WRITES, type Stored, type ValueLoad } from './valueLoads.js'

/** Small requests about large values that are already stored. */
const USAGE = `npm run bench:values -- [options]
  --keys N     with a value of 1 MB each (500)
  --nodes N    members (3)
  --only TEXT  the loads with this in their name
  --etcd PATH  also measure this etcd binary, or the one in this directory`

async function fill(cluster: Cluster, count: number): Promise<Stored> {
  const endpoints = `http://${HOST}:${cluster.port(await cluster.leader())}`
  const db = await connect({ endpoints, timeoutMs: 60_000, exactlyOnce: false })
  const lease = await db.lease(3_600)
  const keys = Array.from({ length: count }, (_, at) => `${PREFIX}${String(at).padStart(6, '0')}`)
  const value = randomBytes(1_000_000)
  for (const key of keys) await db.put(key, value, { lease })
  return { db, raw: new RawClient({ endpoints, timeoutMs: 60_000 }), keys, lease }
}

async function failuresOf(load: ValueLoad, stored: Stored): Promise<number> {
  const results = await Promise.allSettled(load(stored))
  return results.filter(({ status }) => status === 'rejected').length
}

/** The loads for each cluster. */
const runsOf = (only: string): [string, ValueLoad][][] =>
  [Object.entries(READS), ...Object.entries(WRITES).map(load => [load])]
    .map(loads => loads.filter(([name]) => name.includes(only)))
    .filter(loads => loads.length > 0)

async function measureAll(keys: number, nodes: number, only: string, withEtcd: boolean): Promise<void> {
  const clusters = new Clusters()
  const rows: string[][] = []
  for (const loads of runsOf(only))
    for (const system of withEtcd ? (['ours', 'etcd'] as const) : (['ours'] as const)) {
      const cluster = await clusters.start({ system, nodes })
      const stored = await fill(cluster, keys)
      for (const [name, load] of loads) {
        rows.push([name, versionOf(system), ...(await measureBurst(cluster, () => failuresOf(load, stored)))])
        console.error(rows.at(-1)!.join('  '))
      }
      await Promise.all([stored.db.close(), stored.raw.close(), clusters.close(cluster)])
    }
  console.log(
    `${machineLine()}. Members: ${nodes}.\n\n${markdownTable(['load', 'system', ...BURST_HEAD], rows)}`,
  )
}

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '500' },
    nodes: { type: 'string', default: '3' },
    only: { type: 'string', default: '' },
    etcd: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})
if (values.etcd !== undefined) useEtcd(values.etcd)
if (values.help) console.log(USAGE)
else
  await measureAll(
    positive('keys', values.keys),
    positive('nodes', values.nodes),
    values.only,
    values.etcd !== undefined,
  )

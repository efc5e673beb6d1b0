import { parseArgs } from 'node:util'
import { connect } from '@kvorum/client'
import { costOf } from './big/work.js'
import { BULK_LOADS, TXN_KEYS } from './bulkLoads.js'
import type { Cluster } from './cluster.js'
import { Clusters } from './clusters.js'
import { useEtcd } from './etcd.js'
import { HOST } from './loopback.js'
import { machineLine, versionOf } from './machine.js'
import { positive } from './options.js'
import { settle } from './settle.js'
import { figure, markdownTable } from './table.js'

/** Single requests about very many small keys. */
const USAGE = `npm run bench:bulk -- [options]
  --keys N     with a value of 256 bytes each (200000)
  --nodes N    members (3)
  --etcd PATH  also measure this etcd binary, or the one in this directory`

const PATIENCE_MS = 600_000

/** For each load, its seconds and the CPU seconds of all members. */
async function measure(cluster: Cluster, keys: number): Promise<string[][]> {
  const endpoint = `http://${HOST}:${cluster.port(await cluster.leader())}`
  await using db = await connect({ endpoints: endpoint, timeoutMs: PATIENCE_MS, exactlyOnce: false })
  const rows: string[][] = []
  for (const [name, load] of Object.entries(BULK_LOADS)) {
    const work = await load({ db, endpoint, keys })
    await settle(cluster.pids)
    const { seconds, cpu } = await costOf(cluster, work)
    rows.push([name, versionOf(cluster.system), figure(seconds), figure(cpu)])
    console.error(rows.at(-1)!.join('  '))
  }
  return rows
}

async function measureAll(keys: number, nodes: number, withEtcd: boolean): Promise<void> {
  const clusters = new Clusters()
  const rows: string[][] = []
  for (const system of withEtcd ? (['ours', 'etcd'] as const) : (['ours'] as const)) {
    const cluster = await clusters.start({ system, nodes })
    rows.push(...(await measure(cluster, Math.ceil(keys / TXN_KEYS) * TXN_KEYS)))
    await clusters.close(cluster)
  }
  const table = markdownTable(['load', 'system', 'seconds', 'CPU s of all members'], rows)
  console.log(`${machineLine()}. Members: ${nodes}.\n\n${table}`)
}

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '200000' },
    nodes: { type: 'string', default: '3' },
    etcd: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})
if (values.etcd !== undefined) useEtcd(values.etcd)
if (values.help) console.log(USAGE)
else
  await measureAll(positive('keys', values.keys), positive('nodes', values.nodes), values.etcd !== undefined)

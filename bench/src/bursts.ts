import { once } from 'node:events'
import { parseArgs } from 'node:util'
import { Worker } from 'node:worker_threads'
import type { BurstJob } from './burstClients.js'
import { BURST_HEAD, measureBurst } from './burstCost.js'
import { isInstalled, type Cluster } from './cluster.js'
import { Clusters } from './clusters.js'
import { useEtcd } from './etcd.js'
import { fill } from './fill.js'
import { machineLine, versionOf } from './machine.js'
import { listRequest, METHOD, putRequest, rangeRequest } from './messages.js'
import { positive } from './options.js'
import { markdownTable } from './table.js'

/** Many clients send the leader one request for 1 MB each, all at the same moment. */
const USAGE = `npm run bench:bursts -- [options]
  --clients N  that read; a quarter as many write (2000)
  --only TEXT  the loads with this in their name
  --etcd PATH  the etcd binary or its directory (the one on your PATH, if any)`

const BIG_PUT = putRequest(Buffer.from('big'), Buffer.alloc(1_000_000, 'v'))
const LIST = { prefix: 'list/', keys: 1_000, valueBytes: 1_000 }
const HEAD = ['load', 'system', 'clients', ...BURST_HEAD]

type Load = Omit<BurstJob, 'port'>

/** The same keys for any `variant`, but the server cannot know that. */
const listOf = (variant: number): Buffer =>
  listRequest(Buffer.from(LIST.prefix), Buffer.from(`m${variant}`), 0)

const loadsOf = (clients: number): Record<string, Load> => ({
  'one key': { path: METHOD.range, clients, messages: [rangeRequest(Buffer.from('big'))] },
  'the same list': { path: METHOD.range, clients, messages: [listOf(0)] },
  'different lists': {
    path: METHOD.range,
    clients,
    messages: Array.from({ length: clients }, (_, at) => listOf(at)),
  },
  puts: { path: METHOD.put, clients: Math.ceil(clients / 4), messages: [BIG_PUT] },
})

async function measure(cluster: Cluster, load: Load): Promise<string[]> {
  const leader = await cluster.leader()
  const connection = await cluster.connect(leader)
  await connection.call(METHOD.put, BIG_PUT)
  await fill(connection, LIST)
  connection.close()
  const workerData: BurstJob = { port: cluster.port(leader), ...load }
  const worker = new Worker(new URL('burstClients.js', import.meta.url), { workerData })
  await once(worker, 'message')
  const row = await measureBurst(cluster, async () => {
    worker.postMessage(null)
    return ((await once(worker, 'message')) as [number])[0]
  })
  await worker.terminate()
  return row
}

async function measureAll(clients: number, only: string): Promise<void> {
  const systems = (['ours', 'etcd'] as const).filter(isInstalled)
  const clusters = new Clusters()
  const rows: string[][] = []
  for (const [name, load] of Object.entries(loadsOf(clients)))
    for (const system of name.includes(only) ? systems : []) {
      const cluster = await clusters.start({ system, nodes: 3 })
      rows.push([name, versionOf(system), String(load.clients), ...(await measure(cluster, load))])
      await clusters.close(cluster)
    }
  console.log(`${machineLine()}. Three members.\n\n${markdownTable(HEAD, rows)}`)
}

const { values } = parseArgs({
  options: {
    clients: { type: 'string', default: '2000' },
    only: { type: 'string', default: '' },
    etcd: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})
if (values.etcd !== undefined) useEtcd(values.etcd)
if (values.help) console.log(USAGE)
else await measureAll(positive('clients', values.clients), values.only)

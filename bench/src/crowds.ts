import { parseArgs } from 'node:util'
import { costOf } from './big/work.js'
import { isInstalled, type Cluster } from './cluster.js'
import { Clusters } from './clusters.js'
import { each, gather, type Load } from './crowds/crowd.js'
import { LOADS } from './crowds/loads.js'
import { useEtcd } from './etcd.js'
import { machineLine, versionOf } from './machine.js'
import { positive } from './options.js'
import { figure, markdownTable } from './table.js'

/** Many clients want the same thing at the same moment: to log in, to hold a lock, to take a job. */
const USAGE = `npm run bench:crowds -- [options]
  --clients N    instead of each load's own number
  --only TEXT    the loads with this in their name
  --sharded      kvorum keeps the keys in another shard than the leases
  --etcd PATH    the etcd binary or its directory (the one on your PATH, if any)
  --without-etcd measure only kvorum`

const HEAD = ['load', 'system', 'clients', 'failed', 'seconds', 'CPU s of the members']

const { values } = parseArgs({
  options: {
    clients: { type: 'string' },
    only: { type: 'string', default: '' },
    sharded: { type: 'boolean', default: false },
    etcd: { type: 'string' },
    'without-etcd': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

async function measure(cluster: Cluster, size: number, load: Load): Promise<string[]> {
  const crowd = await gather(cluster, size)
  const act = await load(crowd)
  const errors: unknown[] = []
  const { seconds, cpu } = await costOf(cluster, () =>
    Promise.all(each(size, at => act(at).catch((error: unknown) => errors.push(error)))),
  )
  if (errors.length > 0) console.error(`${cluster.system}, first failure: ${String(errors[0])}`)
  await crowd.close()
  return [String(size), String(errors.length), figure(seconds), figure(cpu)]
}

async function measureAll(): Promise<void> {
  const systems = values['without-etcd']
    ? (['ours'] as const)
    : (['ours', 'etcd'] as const).filter(isInstalled)
  const clients = values.clients === undefined ? null : positive('clients', values.clients)
  const clusters = new Clusters()
  const rows: string[][] = []
  for (const [name, size, load] of LOADS)
    for (const system of name.includes(values.only) ? systems : []) {
      const flags = system === 'ours' && values.sharded ? ['--initial-split-keys=b'] : []
      const cluster = await clusters.start({ system, nodes: 3, flags })
      rows.push([name, versionOf(system), ...(await measure(cluster, clients ?? size, load))])
      await clusters.close(cluster)
    }
  console.log(`${machineLine()}. Three members.\n\n${markdownTable(HEAD, rows)}`)
}

if (values.etcd !== undefined) useEtcd(values.etcd)
if (values.help) console.log(USAGE)
else await measureAll()

import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Cluster } from './cluster.js'
import { Load } from './load.js'
import { judge } from './verdict.js'
import { KEYS } from './workload.js'

t.setTimeout(300_000)

/** Whether a key of the load stands readable in a log file of this data directory. */
function readable(dataDir: string): boolean {
  const logs = join(dataDir, 'store-0', 'log')
  const files = readdirSync(logs).map(name => readFileSync(join(logs, name)))
  return files.some(file => KEYS.some(key => file.includes(key)))
}

t.test('Members are encrypted one by one under load, and then all are killed', async t => {
  const cluster = await Cluster.start(t)
  const load = await Load.start(cluster)
  await load.progress(20, cluster.nodes)
  const keyFile = join(cluster.directory, 'disk.key')
  writeFileSync(keyFile, randomBytes(32).toString('base64'))
  const flags = [`--encryption-key-file=${keyFile}`]
  for (const node of cluster.nodes) {
    await node.stop('SIGTERM')
    t.ok(readable(node.plan.dataDir), `${node.plan.name}: keys can be read before`)
    node.start({ flags })
    await node.logged(/The state store is encrypted/)
    await load.progress(20, cluster.nodes)
  }
  await Promise.all(cluster.nodes.map(node => node.stop('SIGKILL')))
  for (const node of cluster.nodes) {
    t.notOk(readable(node.plan.dataDir), `${node.plan.name}: no key can be read`)
    node.start({ flags })
  }
  await load.progress(20, cluster.nodes)
  await judge(t, cluster, load)
})

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import t from 'tap'
import { connect } from '@kvorum/client'
import { startCutCluster } from '../links/cutCluster.js'
import { Cluster } from '../process/cluster.js'
import { slowDisk } from '../process/slowDisk.js'
import { holds } from '../process/until.js'
import { load } from './load.js'
import { Prometheus, RULES } from './prometheus.js'

t.setTimeout(1_800_000)

const DASHBOARD = new URL('../../../../../deploy/observe/grafana/dashboard.json', import.meta.url)

t.test('promtool accepts the rules', async t => {
  const { status, stdout, stderr } = spawnSync('promtool', ['check', 'rules', RULES], { encoding: 'utf8' })
  t.equal(status, 0, stdout + stderr)
})

t.test('every panel of the dashboard shows something, and each trouble has its alert', async t => {
  const { cluster, network } = await startCutCluster(t)
  const db = await connect({ endpoints: cluster.endpoints })
  t.teardown(() => db.close())
  const stop = load(t, db, 100)
  const prometheus = await Prometheus.start(t, cluster.directory, cluster.nodes)

  const { panels } = JSON.parse(readFileSync(DASHBOARD, 'utf8')) as {
    readonly panels: readonly {
      readonly title: string
      readonly targets: readonly { readonly expr: string }[]
    }[]
  }
  await db.get('k')
  for (const { title, targets } of panels)
    for (const { expr } of targets) {
      const query = expr.replaceAll('$job', 'kvorum').replaceAll('$__rate_interval', '1m')
      // A rate needs two samples, and some are taken every ten seconds.
      await holds(`something in ${title}`, async () => (await prometheus.ask(query)).length > 0)
      t.pass(title)
    }
  t.strictSame(await prometheus.alerts(), [], 'a healthy cluster has no alerts')

  const slow = await cluster.leader()
  const mendDisk = slowDisk(t, slow, 400)
  await prometheus.fires('KvorumSlowDisk', slow)
  t.pass('a slow disk')
  await slow.logged(/This member is slow/)
  await prometheus.fires('KvorumMemberSlow', slow)
  const leader = await cluster.leader()
  t.not(leader, slow, 'the member with the slow disk has handed over')
  const behind = cluster.others(leader).find(node => node !== slow)!
  await mendDisk()

  for (const other of cluster.others(behind)) {
    network.cut(other.plan.name, behind.plan.name)
    network.cut(behind.plan.name, other.plan.name)
  }
  await prometheus.fires('KvorumMemberBehind', behind)
  await prometheus.fires('KvorumNoLeader', behind)
  t.pass('a member that does not keep up')
  network.mend()

  stop()
  await behind.healthy()
  await slow.stop('SIGKILL')
  const { annotations } = await prometheus.fires('KvorumMemberDown', slow)
  t.match(annotations, { summary: /is not responding/, description: /Start the member again/ })
})

t.test('a full quota', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: [`--quota-backend-bytes=${8 * 1024 * 1024}`] })
  const db = await connect({ endpoints: cluster.endpoints })
  t.teardown(() => db.close())
  const prometheus = await Prometheus.start(t, cluster.directory, cluster.nodes)
  load(t, db, 10_000)
  await prometheus.fires('KvorumQuotaFull', null)
  await prometheus.fires('KvorumQuotaNearlyFull', cluster.nodes[0]!)
  t.pass('is told')
})

import t from 'tap'
import { connect } from '@kvorum/client'
import { Cluster } from '../process/cluster.js'
import type { ServerProcess } from '../process/serverProcess.js'
import { holds } from '../process/until.js'
import { hastyRules, labelsOf, panels, rules, selectorsOf, skipWithoutMixin } from './etcdMixin.js'
import { load } from './load.js'
import { Prometheus } from './prometheus.js'

t.setTimeout(1_800_000)

/** Etcd's rules look at jobs whose name has "etcd" in it. */
const JOB = 'etcd-kvorum'
/** Given by Prometheus where it runs in Kubernetes, and no label of etcd. */
const NOT_OF_ETCD = 'endpoint'
/** Whether these are quiet says how busy the machine is that runs the test. */
const timed = (): readonly string[] =>
  rules()
    .filter(({ expr }) => expr.includes('histogram_quantile'))
    .map(({ alert }) => alert)
/** So few writes that the quota is far away even after hours of them. */
const PACE_MS = 200

t.test("etcd's alerts and dashboard", { skip: skipWithoutMixin }, async t => {
  const cluster = await Cluster.start(t)
  const db = await connect({ endpoints: cluster.endpoints })
  t.teardown(() => db.close())
  load(t, db, 100, PACE_MS)
  await db.get('k')
  const prometheus = await Prometheus.start(t, cluster.directory, cluster.nodes, {
    rules: hastyRules(cluster.directory),
    job: JOB,
  })

  for (const rule of rules()) {
    const read = (await Promise.all(selectorsOf(rule.expr).map(each => prometheus.ask(each)))).map(
      series => series[0]?.metric,
    )
    t.ok(read.length > 0 && !read.includes(undefined), `${rule.alert}: all that it reads is there`)
    const missing = labelsOf(rule).filter(
      label => label !== NOT_OF_ETCD && !read.some(metric => metric?.[label] !== undefined),
    )
    t.strictSame(missing, [], `${rule.alert}: so are its labels`)
  }
  for (const { title, targets } of panels())
    for (const { expr } of targets) {
      const query = expr.replaceAll('$cluster', JOB).replaceAll('$__rate_interval', '1m')
      // A rate needs two samples, and some are taken every ten seconds.
      await holds(`a number in ${title}`, async () =>
        (await prometheus.ask(query)).some(({ value }) => Number.isFinite(Number(value[1]))),
      )
      t.pass(title)
    }
  const alerts = (await prometheus.alerts()).filter(({ labels }) => !timed().includes(labels['alertname']!))
  t.strictSame(alerts, [], 'a healthy cluster has no alerts')

  const leader = await cluster.leader()
  const [first, second] = cluster.others(leader) as [ServerProcess, ServerProcess]
  await first.stop('SIGKILL')
  const down = await prometheus.fires('etcdMembersDown', null)
  t.equal(Number(down.value), 1, 'one member is down')
  t.notOk(
    (await prometheus.alerts()).some(({ labels }) => labels['alertname'] === 'etcdInsufficientMembers'),
    'two are enough',
  )
  await second.stop('SIGKILL')
  t.equal(Number((await prometheus.fires('etcdInsufficientMembers', null)).value), 1)
  await prometheus.fires('etcdNoLeader', leader)
  t.pass('a lost majority')
})

t.test("etcd's alert of a full quota", { skip: skipWithoutMixin }, async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: [`--quota-backend-bytes=${8 * 1024 * 1024}`] })
  const db = await connect({ endpoints: cluster.endpoints })
  t.teardown(() => db.close())
  const prometheus = await Prometheus.start(t, cluster.directory, cluster.nodes, {
    rules: hastyRules(cluster.directory),
    job: JOB,
  })
  load(t, db, 10_000)
  const [node] = cluster.nodes as [ServerProcess]
  const lowSpace = rules().find(({ alert }) => /Quota/.test(alert))!
  await prometheus.fires(lowSpace.alert, node)
  t.pass('it is told')
})

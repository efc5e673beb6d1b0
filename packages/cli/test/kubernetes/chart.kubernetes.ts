import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { missing, run } from '../interop/program.js'
import { Cluster } from '../process/cluster.js'
import { ApiServer } from './apiServer.js'
import { CHART, MANIFESTS, ROOT, withHead } from './chart.js'
import { render } from './render.js'

t.setTimeout(600_000)

const skip = missing('helm', ['version'])
const skipServer =
  skip || missing('kube-apiserver', ['--version']) || missing('kubectl', ['version', '--client'])

const ACCEPTED: readonly (readonly string[])[] = [
  [],
  [
    'tls.secret=certificates',
    'auth.secret=users',
    'networkPolicy.clients[0].podSelector.matchLabels.app=web',
  ],
  ['replicas=1', 'initialReplicas=1', 'backup.enabled=false', 'networkPolicy.enabled=false'],
  [
    'replicas=5',
    'spread=DoNotSchedule',
    'flags.quota-backend-bytes=8589934592',
    'flags.auto-compaction-retention=1h',
    'flags.auto-disarm-nospace=true',
    'storage.className=fast',
    'backup.className=slow',
    'priorityClassName=system-cluster-critical',
    'nodeSelector.disk=ssd',
    'tolerations[0].key=databases',
    'tolerations[0].operator=Exists',
    'podAnnotations.team=storage',
    'imagePullSecrets[0].name=registry',
    'fullnameOverride=settings',
  ],
  ['restore.file=kvorum-20260101T030000Z.db', 'tls.secret=certificates'],
  ['restore.file=old.db', 'restore.claim=elsewhere'],
]

const REFUSED: readonly (readonly [value: string, sentence: RegExp])[] = [
  ['replicas=1', /replicas is 1, but a new cluster begins with 3 members \(initialReplicas\)/],
  ['replicas=three', /'\/replicas': got string, want integer/],
  ['replica=5', /additional properties 'replica' not allowed/],
  ['storage.size=10GB', /'\/storage\/size': '10GB' does not match pattern/],
  ['spread=Never', /'\/spread': value must be one of 'ScheduleAnyway', 'DoNotSchedule'/],
  ['restore.file=../other', /'\/restore\/file'/],
  ['flags.--debug=true', /'--debug' does not match pattern/],
  ['flags.data-dir=/tmp', /flags\.data-dir cannot be set: the chart sets --data-dir itself/],
]

t.test('Helm has nothing to say against the chart', { skip }, async t => {
  const { status, stdout } = await run('helm', ['lint', '--strict', CHART])
  t.equal(status, 0, stdout)
})

t.test('the plain manifests are what the chart makes', { skip }, async t => {
  for (const [path, values] of Object.entries(MANIFESTS))
    t.equal(readFileSync(join(ROOT, path), 'utf8'), withHead(await render(values)), path)
})

t.test('a restored cluster has the number of replicas that its servers are given', { skip }, async t => {
  const manifests = await render(['restore.file=old.db', 'flags.replicas=3'])
  t.match(manifests, /- --mark-compacted\s+- --replicas=3\n/)
})

t.test('wrong values are refused, and why', { skip }, async t => {
  for (const [value, sentence] of REFUSED) await t.rejects(render([value]), { message: sentence }, value)
})

t.test('an API server takes what the chart makes', { skip: skipServer }, async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const api = await ApiServer.start(t, cluster.endpoints)
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-chart-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const [kubeconfig, file] = [join(directory, 'kubeconfig'), join(directory, 'manifest.yaml')]
  api.writeKubeconfig(kubeconfig)
  const create = async (what: readonly string[], name: string): Promise<void> => {
    const dryRun = ['create', '--dry-run=server', '--validate=strict', ...what]
    const where = [`--kubeconfig=${kubeconfig}`, `--cache-dir=${directory}`]
    const { status, stderr } = await run('kubectl', [...where, ...dryRun])
    t.equal(status, 0, `${name} ${stderr}`)
  }
  for (const values of ACCEPTED) {
    writeFileSync(file, await render(values))
    await create(['-f', file], values.join() || 'the defaults')
  }

  const page = readFileSync(join(ROOT, 'docs/operate/kubernetes.md'), 'utf8')
  const [, kustomization] = /```yaml\n(resources: [^`]*)```/.exec(page)!
  writeFileSync(join(directory, 'kustomization.yaml'), kustomization!)
  cpSync(join(ROOT, 'deploy'), join(directory, 'deploy'), { recursive: true })
  await api.ask('POST', '/api/v1/namespaces', { metadata: { name: 'databases' } })
  await create(['-k', directory], 'the manifests as the page changes them')
})

import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { parse, parseAllDocuments } from 'yaml'
import { loadConfig } from '@kvorum/server'
import { CHART, isCurrent, MANIFESTS, ROOT } from './kubernetes/chart.js'
import { expanded, type EnvironmentEntry } from './kubernetes/container.js'

/** What can be said of the manifests for Kubernetes without Helm and without an API server. */

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

interface StatefulSet {
  readonly kind: string
  readonly spec: {
    readonly template: {
      readonly spec: {
        readonly securityContext: { readonly runAsUser: number }
        readonly containers: readonly [{ readonly args: string[]; readonly env: readonly EnvironmentEntry[] }]
      }
    }
  }
}

const FIELDS: Readonly<Record<string, string>> = {
  'metadata.name': 'kvorum-4',
  'metadata.namespace': 'databases',
}

function environmentOf(entries: readonly EnvironmentEntry[]): Record<string, string> {
  const known = new Map<string, string>()
  for (const { name, value = '', valueFrom } of entries)
    known.set(name, valueFrom === undefined ? expanded(value, known) : FIELDS[valueFrom.fieldRef!.fieldPath]!)
  return Object.fromEntries(known)
}

for (const path of Object.keys(MANIFESTS))
  t.test(path, async t => {
    const text = read(path)
    t.ok(isCurrent(text), 'is what the chart makes; otherwise run `npm run manifests`')
    const documents = parseAllDocuments(text)
    t.strictSame(
      documents.flatMap(({ errors }) => errors),
      [],
    )
    const objects = documents.map(document => document.toJS() as StatefulSet)
    const kinds = ['StatefulSet', 'PodDisruptionBudget', 'NetworkPolicy', 'CronJob']
    for (const kind of kinds) t.equal(objects.filter(object => object.kind === kind).length, 1, kind)
    const kustomization = parse(read(join(dirname(path), 'kustomization.yaml'))) as { resources: string[] }
    t.strictSame(kustomization.resources, ['kvorum.yaml'])

    const { spec } = objects.find(({ kind }) => kind === 'StatefulSet')!.spec.template
    const [{ args, env }] = spec.containers
    const environment = environmentOf(env)
    const loaded = loadConfig({ argv: args.slice(1), environment, readFile: () => '' })
    t.match(loaded, {
      kind: 'run',
      warnings: [],
      config: { name: 'kvorum-4', autoJoin: true, dataDir: '/var/lib/kvorum/data', doubts: [] },
    })
    t.match(environment, {
      KVORUM_INITIAL_CLUSTER: /kvorum-2=https?:\/\/kvorum-2\.kvorum-members\.databases\.svc:2380$/,
    })
    t.match(read('Dockerfile'), `USER ${spec.securityContext.runAsUser}:`, 'the user of the image')
  })

t.test('the chart has the version of the package', async t => {
  const { version } = JSON.parse(read('package.json')) as { version: string }
  t.match(parse(readFileSync(join(CHART, 'Chart.yaml'), 'utf8')), { version, appVersion: version })
})

import t, { type Test } from 'tap'
import { missing } from '../interop/program.js'
import { certificates } from '../process/certificates.js'
import { until } from '../process/until.js'
import { Stage, Writer } from './stage.js'

t.setTimeout(1_800_000)

const skip =
  missing('kube-apiserver', ['--version']) ||
  missing('kube-controller-manager', ['--version']) ||
  missing('kubectl', ['version', '--client']) ||
  missing('helm', ['version']) ||
  missing('ip', ['netns', 'list'], 'a network namespace')

interface Member {
  readonly id: string
  readonly status: string
}

async function membersOf(stage: Stage): Promise<ReadonlyMap<string, Member>> {
  const lines = (await stage.run('kubectl exec kvorum-0 -- kvorum member list')).trim().split('\n')
  return new Map(
    lines.map(line => {
      const [id, status, name] = line.split(', ')
      return [name!, { id: id!, status: status! }]
    }),
  )
}

const startedMembers = (stage: Stage, count: number): Promise<true> =>
  until(`${count} members that have started`, async () => {
    const members = [...(await membersOf(stage)).values()]
    return members.length === count && members.every(({ status }) => status === 'started') ? true : null
  })

async function keysIn(stage: Stage): Promise<ReadonlySet<string>> {
  const keys = await stage.run('kubectl exec kvorum-0 -- kvorum get load/ --prefix --keys-only')
  return new Set(keys.split('\n'))
}

async function nothingIsMissing(t: Test, stage: Stage, writer: Writer): Promise<void> {
  const keys = await keysIn(stage)
  const missed = writer.acknowledged.filter(key => !keys.has(key))
  t.strictSame(missed, [], `all ${writer.acknowledged.length} writes that were acknowledged are there`)
}

t.test('what the page on Kubernetes says, from the installation to a restored backup', { skip }, async t => {
  const stage = await Stage.open(t)
  t.match(await stage.follow('Install'), /kvorum-2\.kvorum-members/)
  const endpoints = [0, 1, 2].map(at => `http://kvorum-${at}.kvorum-members.default.svc:2379`)
  const writer = new Writer(t, stage.network.hub, stage.network.hostsFile, endpoints)
  await writer.progress()

  const before = stage.kubelet.pods.get('kvorum-1')!.address
  await stage.run('kubectl delete pod kvorum-1 && kubectl rollout status statefulset/kvorum')
  t.not(stage.kubelet.pods.get('kvorum-1')!.address, before, 'a pod came back with another address')
  await writer.progress()

  stage.set({ replicas: 5 })
  await stage.follow('Scale up')
  await startedMembers(stage, 5)
  await writer.progress()

  stage.set({ replicas: 5, image: { tag: 'next' } })
  await stage.follow('Upgrade')
  await startedMembers(stage, 5)
  await writer.progress()

  const members = await membersOf(stage)
  stage.set({ image: { tag: 'next' } })
  await stage.follow('Scale down', {
    '8e9e05c52164694d': members.get('kvorum-4')!.id,
    '1a0da0333552f1f8': members.get('kvorum-3')!.id,
  })
  await startedMembers(stage, 3)
  await writer.progress()

  await stage.follow('Replace a node')
  await startedMembers(stage, 3)
  await writer.progress()
  await writer.end()
  await nothingIsMissing(t, stage, writer)

  const said = await stage.follow('Back up')
  const [file] = /kvorum-\d+T\d+Z\.db/.exec(said)!
  await stage.run('kubectl exec kvorum-0 -- kvorum put load/after-the-backup x')
  await stage.follow('Restore', { 'kvorum-20260101T030000Z.db': file })
  await startedMembers(stage, 3)
  await nothingIsMissing(t, stage, writer)
  t.notOk((await keysIn(stage)).has('load/after-the-backup'), 'as of the backup')
  const status = await stage.run('kubectl exec kvorum-0 -- kvorum get any -w json')
  t.ok(Number(/"revision":(\d+)/.exec(status)?.[1]) > 1e9, 'no revision of the old cluster is used again')
})

t.test('TLS, users, and a member more than the cluster begins with', { skip }, async t => {
  const stage = await Stage.open(t)
  const names = ['*.kvorum-members.default.svc', 'kvorum.default.svc']
  const { path } = await certificates(t, { member: names })
  const files = `--from-file=ca.crt=${path('ca.pem')} --from-file=tls.crt=${path('member.pem')} --from-file=tls.key=${path('member.key')}`
  await stage.run(`kubectl create secret generic certificates ${files}
kubectl create secret generic backup-user --from-literal=username=root --from-literal=password=secret`)
  stage.set({ replicas: 4, tls: { secret: 'certificates' }, auth: { secret: 'backup-user' } })
  await stage.follow('Install')
  await startedMembers(stage, 4)
  await stage.run(`kubectl exec kvorum-3 -- kvorum put hello world
kubectl exec kvorum-0 -- kvorum user add root:secret
kubectl exec kvorum-0 -- kvorum user grant-role root root
kubectl exec kvorum-0 -- kvorum auth enable`)
  await t.rejects(stage.run('kubectl exec kvorum-1 -- kvorum get hello'), { message: /user/ })
  t.match(await stage.follow('Back up'), /kvorum-\d+T\d+Z\.db/)
})

import t from 'tap'
import type { MemberAlarm } from '@kvorum/model'
import { nodeId } from '@kvorum/model'
import { configOf, running, type Running } from './harness.js'

interface Answer {
  readonly status: number
  readonly body: Record<string, unknown>
}

async function post(server: Running, path: string, body: object): Promise<Answer> {
  const response = await fetch(`${server.url}/v3/maintenance/${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
  })
  return { status: response.status, body: (await response.json()) as Record<string, unknown> }
}

const get = async (server: Running, path: string): Promise<string> => {
  const response = await fetch(server.url + path)
  return `${response.status} ${await response.text()}`
}

const up = (member: number, alarm: MemberAlarm['alarm']): MemberAlarm => ({
  member: nodeId(BigInt(member)),
  alarm,
})

t.test('Alarm: list, raise, take back; what changes nothing names nothing', async t => {
  await using server = await running()
  const alarm = async (body: object) => (await post(server, 'alarm', body)).body['alarms']
  t.equal(await alarm({}), undefined)
  t.same(await alarm({ action: 'ACTIVATE', memberID: '5', alarm: 'NOSPACE' }), [
    { memberID: '5', alarm: 'NOSPACE' },
  ])
  t.equal(await alarm({ action: 1, memberID: '5', alarm: 1 }), undefined, 'up already')
  t.equal(await alarm({ action: 1, memberID: '5', alarm: 'NONE' }), undefined)
  await alarm({ action: 1, memberID: '6', alarm: 2 })
  t.same(await alarm({ alarm: 'CORRUPT', memberID: '5' }), [{ memberID: '6', alarm: 'CORRUPT' }])
  t.equal((await alarm({})) instanceof Array, true)
  t.same(await alarm({ action: 2, memberID: '6', alarm: 2 }), [{ memberID: '6', alarm: 'CORRUPT' }])
  t.equal(await alarm({ action: 2, memberID: '6', alarm: 2 }), undefined)
  t.match(await post(server, 'alarm', { action: 1, alarm: 9 }), { status: 400, body: { code: 3 } })
  t.match(await post(server, 'alarm', { action: 9 }), { status: 400, body: { code: 3 } })
  server.node.refusal = 'noLeader'
  t.match(await post(server, 'alarm', {}), { status: 503 }, 'the list is never stale')
})

t.test('Status has every field, and says which alarms are up', async t => {
  await using server = await running()
  server.node.alarms = [up(5, 'noSpace'), up(6, 'corrupt')]
  t.match((await post(server, 'status', {})).body, {
    version: '3.6.14',
    storageVersion: '3.6.0',
    dbSize: '4096',
    dbSizeInUse: '4096',
    dbSizeQuota: '2048',
    downgradeInfo: {},
    errors: ['memberID:5 alarm:NOSPACE ', 'memberID:6 alarm:CORRUPT '],
  })
  server.node.leader = 0n
  t.match((await post(server, 'status', {})).body, { errors: [/no leader$/, /^memberID:5/] })
})

t.test('health tells of alarms, unless they are excluded', async t => {
  await using server = await running()
  server.node.alarms = [up(5, 'noSpace')]
  t.equal(await get(server, '/health'), '503 {"health":"false","reason":"ALARM NOSPACE"}')
  t.equal(await get(server, '/health?exclude=NOSPACE'), '200 {"health":"true","reason":""}')
  t.equal(await get(server, '/readyz/data_corruption'), '200 ok\n')
  server.node.alarms = [up(5, 'noSpace'), up(6, 'corrupt')]
  t.match(await get(server, '/health?exclude=NOSPACE'), /ALARM CORRUPT/)
  t.equal(await get(server, '/health?exclude=NOSPACE&exclude=CORRUPT'), '200 {"health":"true","reason":""}')
  t.match(await get(server, '/readyz'), /^503 [^]*data_corruption failed: alarm activated: CORRUPT/)
})

t.test('Status: sizes are never 0, and no bound is no quota of 0', async t => {
  await using server = await running()
  const sizes = async () => {
    const { dbSize, dbSizeInUse, dbSizeQuota } = (await post(server, 'status', {})).body
    return [dbSize, dbSizeInUse, dbSizeQuota]
  }
  server.node.size = { logicalBytes: 0, diskBytes: 0, quotaBytes: 0 }
  t.strictSame(await sizes(), ['4096', '4096', '-1'])
  server.node.size = { logicalBytes: 10_000, diskBytes: 50_000, quotaBytes: 20_000 }
  t.strictSame(
    await sizes(),
    ['10000', '10000', '20000'],
    'what is compared with the quota is what it counts',
  )
})

t.test('Status: the log never goes back, whichever log it is', async t => {
  await using server = await running()
  const log = async () => {
    const { raftTerm, raftIndex, raftAppliedIndex } = (await post(server, 'status', {})).body
    return [raftTerm, raftIndex, raftAppliedIndex].map(Number)
  }
  server.node.log = { logTerm: 7, committed: 42, applied: 41 }
  t.strictSame(await log(), [7, 42, 41])
  server.node.log = { logTerm: 3, committed: 10, applied: 10 }
  t.strictSame(await log(), [7, 42, 42], 'the replica of the shard has moved away')
  server.node.log = { logTerm: 8, committed: 50, applied: 44 }
  t.strictSame(await log(), [8, 50, 44])
})

t.test('hashes and defragmentation', async t => {
  await using server = await running()
  const { body } = await post(server, 'hashkv', {})
  t.match(body, { hash: 77, compact_revision: '-1', hash_revision: '1', header: { revision: '1' } })
  t.match((await post(server, 'hash', {})).body, { hash: 77 })
  t.match(await post(server, 'hashkv', { revision: 9 }), { status: 400, body: { code: 11 } })
  t.same((await post(server, 'defragment', {})).body, {}, 'no header')
})

t.test('a member whose own replicas cannot be hashed just now reads the shards from the others', async t => {
  await using server = await running()
  const { node } = server
  const held = t.capture(node, 'holdState', () => Promise.resolve(null))
  node.refusal = 'unhealthy'
  await post(server, 'hashkv', {})
  t.equal(held().length, 0, 'not without --replicas')
  node.plan = { ...node.plan, replicas: 3 }
  await post(server, 'hashkv', {})
  await post(server, 'hash', {})
  t.equal(held().length, 2)
})

t.test('downgrades: the checks and their order', async t => {
  await using server = await running()
  const refused = async (action: string, version: string) => {
    const { code, error } = (await post(server, 'downgrade', { action, version })).body
    return `${Number(code)} ${String(error)}`
  }
  const format = '3 etcdserver: wrong downgrade target version format'
  for (const version of ['', 'three', 'v3.5', '3', '3.5-rc.1', '3.5.0.1'])
    t.equal(await refused('VALIDATE', version), format, version)
  const target = '3 etcdserver: invalid downgrade target version'
  for (const version of ['3.4', '3.6', '3.7.1', '2.5'])
    t.equal(await refused('ENABLE', version), target, version)
  server.node.level = 2
  t.match(await refused('ENABLE', '3.5'), /^9 kvorum: a member has data that the older release cannot open/)
  server.node.level = 1
  server.node.meta.clusterVersion = ''
  t.equal(await refused('VALIDATE', '3.5'), '9 etcdserver: cluster version not found during downgrade')
  t.equal(await refused('VALIDATE', 'three'), format, 'the format comes first')
  server.node.meta.clusterVersion = '3.5.0'
  t.equal(await refused('VALIDATE', '3.4'), target, 'no release said it was 3.4')
  t.match(await post(server, 'downgrade', { action: 7 }), { status: 400 })
  server.node.refusal = 'noLeader'
  t.equal(await refused('VALIDATE', '3.5'), '14 etcdserver: no leader')
})

t.test('downgrades: begun, seen by everybody, ended', async t => {
  await using server = await running()
  const down = async (action: string, version = '') =>
    (await post(server, 'downgrade', { action, version })).body
  const seen = async () => {
    const { storageVersion, downgradeInfo } = (await post(server, 'status', {})).body
    return [storageVersion, downgradeInfo]
  }
  const versions = async (): Promise<unknown> => (await fetch(`${server.url}/version`)).json()
  t.match(await down('CANCEL'), { version: '3.6' }, 'that there is none is no error')
  t.match(await down('VALIDATE', '3.5'), { version: '3.6' })
  t.strictSame(await seen(), ['3.6.0', {}], 'asking changes nothing')
  t.match(await down('ENABLE', '3.5.7'), { version: '3.6' })
  t.strictSame(await seen(), ['3.5.0', { enabled: true, targetVersion: '3.5.0' }])
  t.match(await versions(), { etcdserver: '3.6.14', etcdcluster: '3.5.0', storage: '3.5.0' })
  const underWay = { code: 9, error: 'etcdserver: cluster has a downgrade job in progress' }
  t.match(await down('VALIDATE', '3.5'), underWay)
  t.match(await down('ENABLE', '3.5'), underWay)
  t.match(await down('CANCEL'), { version: '3.6' })
  t.strictSame(await seen(), ['3.6.0', {}])
  t.match(await down('ENABLE', '3.5'), { version: '3.6' }, 'and again')
  t.strictSame(await seen(), ['3.5.0', { enabled: true, targetVersion: '3.5.0' }])
})

t.test('the quota as etcd reads it', async t => {
  const quotaOf = (...argv: string[]) => configOf(...argv).maintenance.quotaBytes
  t.equal(quotaOf(), 2 * 1024 ** 3)
  t.equal(quotaOf('--quota-backend-bytes=0'), 2 * 1024 ** 3)
  t.equal(quotaOf('--quota-backend-bytes=-1'), 0, 'no bound')
  t.equal(quotaOf('--quota-backend-bytes=16777216'), 16_777_216)
  t.throws(() => configOf('--quota-backend-bytes=1GB'), /whole number of bytes/)
  t.equal(configOf('--auto-disarm-nospace').maintenance.autoDisarmNoSpace, true)
})

import { join } from 'node:path'
import { Metadata } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { codec, pb, type CallStatus, type Init, type MessageName } from '@kvorum/protocol'
import { bytes, Caller, fails } from './caller.js'
import { until, type Running } from './harness.js'
import { ask, withHistory } from './keys.js'
import { counted, usedOf } from './quotaUse.js'

t.setTimeout(120_000)

const EXHAUSTED = 8
const FULL =
  /^kvorum: quota exceeded, so delete keys or raise it in --quotas: prefix:q\/ has 4\d of 50 bytes, and this write would add \d+$/
const large = { key: bytes('q/new'), value: bytes('v'.repeat(20)) }

const encoded = <Name extends MessageName>(
  name: Name,
  message: Parameters<ReturnType<typeof codec<Name>>['encode']>[0],
): Buffer => Buffer.from(codec(name).encode(message))

function callerOf(t: Test, server: Running): Caller {
  const caller = new Caller(server)
  t.teardown(() => caller.client.close())
  return caller
}

async function piped(caller: Caller): Promise<unknown> {
  const pipe = caller.open('kvorum.v1.Pipe/Open')
  const request = encoded('etcdserverpb.PutRequest', large)
  pipe.send({ calls: [{ number: 1, method: pb.PipedMethod.PUT, request }] })
  const answer = () => pipe.got.flatMap(({ answers }) => answers).find(({ number }) => number === 1)
  await until(() => answer() !== undefined, 'an answer')
  pipe.call.end()
  return answer()
}

const inProcess = ({ server }: Running): Promise<CallStatus | Uint8Array> =>
  new Promise(resolve =>
    server.calls.unary(
      '/etcdserverpb.KV/Put',
      encoded('etcdserverpb.PutRequest', large),
      () => '',
      answer => resolve(answer),
    ),
  )

for (const transport of ['own', 'grpc-js'])
  t.test(`every way in is refused when a quota is full: ${transport}`, async t => {
    await using server = await withHistory('--quotas=prefix:q/=50', `--grpc-transport=${transport}`)
    const caller = callerOf(t, server)
    await counted(server, 'prefix:q/')
    await caller.call('etcdserverpb.KV/Put', { key: bytes('q/a'), value: bytes('v'.repeat(40)) })

    const value = Buffer.from(large.value).toString('base64')
    const key = Buffer.from(large.key).toString('base64')
    await fails(t, caller.call('etcdserverpb.KV/Put', large), EXHAUSTED, FULL)
    const success = [{ request_put: large }]
    await fails(t, caller.call('etcdserverpb.KV/Txn', { success }), EXHAUSTED, FULL)
    await fails(t, caller.call('v3lockpb.Lock/Lock', { name: bytes('q/lock') }), EXHAUSTED, FULL)
    const candidate = { name: bytes('q/election'), value: bytes('v'.repeat(20)) }
    await fails(t, caller.call('v3electionpb.Election/Campaign', candidate), EXHAUSTED, FULL)
    t.match(await piped(caller), { code: EXHAUSTED, details: FULL, outcome: 'notApplied' })
    t.match(await inProcess(server), { code: EXHAUSTED, details: FULL })
    const post = (path: string, body: object) =>
      fetch(`${server.url}/v3/kv/${path}`, { method: 'POST', body: JSON.stringify(body) })
    for (const [path, body] of [
      ['put', { key, value }],
      ['txn', { success: [{ requestPut: { key, value } }] }],
    ] as const) {
      const answer = await post(path, body)
      t.match(await answer.json(), { code: EXHAUSTED, message: FULL }, path)
      t.equal(answer.status, 429)
    }
    const refused = await ask(server, 'PUT', '/q/new', 'v'.repeat(20))
    t.match(refused, {
      status: 507,
      body: { code: 'quotaExceeded', outcome: 'notApplied', detail: /^prefix:q\/ has 43 of 50 bytes/ },
    })

    t.equal((await ask(server, 'PUT', '/other', 'v'.repeat(99))).status, 201, 'elsewhere there is room')
    t.equal((await ask(server, 'PUT', '/q/a', 'v'.repeat(39))).status, 204, 'a smaller value')
    await caller.call('etcdserverpb.KV/DeleteRange', { key: bytes('q/a') })
    await caller.call('etcdserverpb.KV/Put', large)
    const metrics = await (await fetch(`${server.url}/metrics`)).text()
    for (const line of [
      'kvorum_quota_limit{quota="prefix:q/",unit="bytes"} 50',
      'kvorum_quota_refused_writes_total{quota="prefix:q/"} 9',
    ])
      t.ok(metrics.includes(`${line}\n`), line)
  })

t.test('what was there is counted after a restart, of several shards, and while it is compacted', async t => {
  const flags = [`--data-dir=${join(t.testdir(), 'data')}`, '--initial-split-keys=q/b,q/c']
  {
    await using server = await withHistory(...flags)
    const caller = callerOf(t, server)
    for (const name of ['a', 'b', 'c', 'd'])
      await caller.call('etcdserverpb.KV/Put', { key: bytes(`q/${name}`), value: bytes('v'.repeat(7)) })
    const { header } = await caller.call('etcdserverpb.KV/DeleteRange', { key: bytes('q/d') })
    await caller.call('etcdserverpb.KV/Compact', { revision: header!.revision })
  }
  await using server = await withHistory(...flags, '--quotas=prefix:q/=50,prefix:q/=4keys')
  const caller = callerOf(t, server)
  await counted(server, 'prefix:q/')
  t.equal(await usedOf(server, 'prefix:q/', 'bytes'), 30)
  t.equal(await usedOf(server, 'prefix:q/', 'keys'), 3)
  await caller.call('etcdserverpb.KV/Put', { key: bytes('q/e') })
  await fails(
    t,
    caller.call('etcdserverpb.KV/Put', { key: bytes('q/f') }),
    EXHAUSTED,
    /prefix:q\/ has 4 of 4 keys, and this write would add 1$/,
  )
})

t.test('what is deleted makes room at once, however much it is', async t => {
  await using server = await withHistory('--quotas=prefix:q/=6MB')
  const caller = callerOf(t, server)
  await counted(server, 'prefix:q/')
  const value = Buffer.alloc(1e6)
  const put = (at: number) => caller.call('etcdserverpb.KV/Put', { key: bytes(`q/${at}`), value })
  for (let round = 0; round < 3; round++) {
    for (let at = 0; at < 5; at++) await put(at)
    // It may have to count anew.
    while ((await usedOf(server, 'prefix:q/', 'bytes')) !== 5_000_015);
    await fails(t, put(5), EXHAUSTED, /has 5,000,015 of 6,000,000 bytes, and this write would add 1,000,003$/)
    const all = { key: bytes('q/'), range_end: bytes('q0') }
    t.equal((await caller.call('etcdserverpb.KV/DeleteRange', all)).deleted, 5)
  }
})

const AUTH = 'etcdserverpb.Auth'

t.test('a quota of a user is about what his roles let him write', async t => {
  await using server = await withHistory('--quotas=user:ann=50,user:bob=3keys')
  const caller = callerOf(t, server)
  const call = caller.call.bind(caller)
  const range = (name: string) => ({ permType: 2, key: bytes(`${name}/`), range_end: bytes(`${name}0`) })
  const users = ['root', 'ann', 'bob']
  for (const name of users) {
    await call(`${AUTH}/UserAdd`, { name, password: 'pw' })
    await call(`${AUTH}/RoleAdd`, { name })
    if (name !== 'root') await call(`${AUTH}/RoleGrantPermission`, { name, perm: range(name) })
    await call(`${AUTH}/UserGrantRole`, { user: name, role: name })
  }
  const put = (key: string, size: number, metadata?: Metadata) =>
    call('etcdserverpb.KV/Put', { key: bytes(key), value: bytes('v'.repeat(size)) }, metadata)
  await put('ann/1', 100)
  await call(`${AUTH}/AuthEnable`, {})
  const [root, ann, bob] = await Promise.all(
    users.map(async name => {
      const metadata = new Metadata()
      metadata.set('token', (await call(`${AUTH}/Authenticate`, { name, password: 'pw' })).token)
      return metadata
    }),
  )
  await counted(server, 'user:ann')
  await counted(server, 'user:bob')
  await fails(t, put('ann/2', 1, ann), EXHAUSTED, /user:ann has 105 of 50 bytes, and this write would add 6$/)
  await put('ann/1', 20, ann)
  await put('ann/2', 15, ann)
  await fails(t, put('ann/3', 1, ann), EXHAUSTED, /user:ann has 45 of 50 bytes/)
  await put('ann/3', 100, root)
  t.pass('root writes what he likes')
  for (const key of ['bob/1', 'bob/2', 'bob/3']) await put(key, 100, bob)
  await fails(t, put('bob/4', 0, bob), EXHAUSTED, /user:bob has 3 of 3 keys/)

  await call(`${AUTH}/RoleRevokePermission`, { role: 'bob', ...range('bob') }, root)
  const other = { ...range('bob'), key: bytes('bob/3') }
  await call(`${AUTH}/RoleGrantPermission`, { name: 'bob', perm: other }, root)
  while ((await usedOf(server, 'user:bob', 'keys')) !== 1);
  await put('bob/4', 0, bob)
})

t.test('a key that a transaction deletes twice makes room once', async t => {
  await using server = await withHistory('--quotas=prefix:q/=50')
  const caller = callerOf(t, server)
  await counted(server, 'prefix:q/')
  const key = bytes('q/old')
  await caller.call('etcdserverpb.KV/Put', { key, value: Buffer.alloc(35) })
  const one = { request_delete_range: { key } }
  const some = { request_delete_range: { key: bytes('q/o'), range_end: bytes('q/p') } }
  const nested = { request_txn: { success: [some], failure: [one] } }
  const replace = (deletes: readonly Init<pb.RequestOp>[], size: number): Promise<unknown> =>
    caller.call('etcdserverpb.KV/Txn', {
      success: [...deletes, { request_put: { key: bytes('q/new'), value: Buffer.alloc(size) } }],
    })
  for (const deletes of [
    [one, one],
    [one, some],
    [nested, one],
    [nested, nested],
  ])
    await fails(t, replace(deletes, 70), EXHAUSTED, /has 40 of 50 bytes, and this write would add 35$/)
  await t.resolves(replace([{ request_txn: { success: [some] } }, one], 45))
})

import t from 'tap'
import { compare, connect, json, op, type KvorumClient, type Txn } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'
import { Entry } from '#src/entry.js'
import { FakeServer } from './fakeServer.js'

const PUT = 'etcdserverpb.KV/Put'
const RANGE = 'etcdserverpb.KV/Range'
const DELETE = 'etcdserverpb.KV/DeleteRange'
const TXN = 'etcdserverpb.KV/Txn'
const header = { cluster_id: 1n, member_id: 2n, revision: 7, raft_term: 3 }

/** The client as plain JavaScript sees it: nothing stops wrong types there. */
type Loose = { readonly [Name in keyof KvorumClient]: (...given: unknown[]) => unknown }
const loose = (db: KvorumClient): Loose => db as unknown as Loose

/** What a call throws or rejects with, or what its iterator does. */
async function refusal(call: () => unknown): Promise<unknown> {
  try {
    const made = call() as Partial<AsyncGenerator> | null
    return { answered: await (made?.next === undefined ? made : made.next()) }
  } catch (error) {
    return error
  }
}

t.test('what would mean something else is refused before anything is sent', async t => {
  const server = await FakeServer.start(t)
  const db = await connect({ endpoints: server.endpoint })
  t.teardown(() => db.close())
  const js = loose(db)
  const put = (value: unknown, options?: unknown) => () => js.put('k', value, options)
  const remove = (keys: unknown, options?: unknown) => () => js.delete(keys, options)
  const txn = (given: unknown) => () => js.txn(given)
  const rows: readonly (readonly [() => unknown, RegExp])[] = [
    // The first one compiles.
    [
      () => db.delete({ start: 'a', end: undefined as never }),
      /the end of a range is undefined; leave it out/,
    ],
    [remove({ start: 'a', ende: 'b' }), /cannot be selected with \{ ende, start \}/],
    [remove({ start: 'a', end: '' }), /the end of a range is before every key/],
    [remove({ start: 'a', end: '\0' }), /the end of a range is before every key/],
    [remove({ key: 'a', end: 'b' }), /cannot be selected with/],
    [remove({ prefix: undefined }), /a prefix must be text or a Uint8Array, not undefined/],
    [remove({ all: false }), /cannot be selected with/],
    [remove({ all: 'false' }), /cannot be selected with/],
    [remove({ all: ' No' }), /cannot be selected with/],
    [remove({ all: '0' }), /cannot be selected with/],
    [remove({}), /cannot be selected with/],
    [remove(undefined), /keys cannot be undefined/],
    [remove(7), /keys cannot be the number 7/],
    [remove('a', 'b'), /the options of delete must be an object, not text/],
    [remove('a', { limit: 1 }), /the options of delete cannot have "limit"; valid names are prevKv/],
    [put(0), /a value must be text or a Uint8Array, not the number 0/],
    [put(null), /not null/],
    [put(undefined), /not undefined/],
    [put(Promise.resolve('v')), /a promise \(await is missing\)/],
    [put(new Uint16Array(1)), /not an object/],
    [put('half \ud83d'), /a value contains half of a surrogate pair/],
    [() => db.put('\udc00', 'v'), /a key contains half of a surrogate pair/],
    [put('v', { leese: 5n }), /cannot have "leese"/],
    [put('v', { lease: {} }), /lease must be a lease or its id, not an object/],
    [put('v', { lease: null }), /lease must be a lease/],
    [put('v', { lease: 2n ** 64n }), /has more than 64 bits/],
    [put('v', { keepValue: true }), /keepValue keeps the current value/],
    [put('v', { retry: { attempts: 1 } }), /the options of retry cannot have "attempts"/],
    [put('v', { timeoutMs: NaN }), /timeoutMs must be a number/],
    [put('v', { signal: new AbortController() }), /signal must be an AbortSignal.*not an object/],
    [() => js.lock('l', { signal: 5 }), /signal must be an AbortSignal/],
    [() => db.queue('q').take({ timeoutMs: 5 } as object), /a wait cannot have "timeoutMs".*signal/],
    [() => db.queue('q').add('job', { timeoutMs: 5 } as object), /this call cannot have "timeoutMs".*signal/],
    [() => db.barrier('b').passed({ timeoutMs: 5 } as object), /a wait cannot have "timeoutMs".*signal/],
    [() => js.watch('k', { signal: new AbortController() }), /signal must be an AbortSignal/],
    [() => connect({ endpoints: server.endpoint, signal: {} as never }), /signal must be an AbortSignal/],
    [() => db.get('k', { revision: NaN }), /revision must be a whole number, not the number NaN/],
    [() => db.get('k', { revision: -1 }), /revision must be 0 or more/],
    [() => db.get('k', { maxAgeMs: -1 }), /maxAgeMs must be 0 or more/],
    [() => js.get('k', { maxAge: 5 }), /cannot have "maxAge"/],
    [() => op.range('k', { maxAgeMs: 5 } as object), /of a transaction cannot have maxAgeMs/],
    [() => js.range('k', { limit: '5' }), /limit must be a whole number, not text/],
    [() => js.range('k', { order: 'desc' }), /order must be one of none, ascending, descending, not "desc"/],
    [
      () => js.entries({ prefix: 'k' }, { order: 'descending' }),
      /the options of entries cannot have "order"/,
    ],
    [() => db.entries({ prefix: 'k' }, { pageSize: 0.5 }), /pageSize must be a whole number/],
    [() => js.watch('k', { form: 5 }), /the options of watch cannot have "form"/],
    [() => db.watch('k', { from: NaN }), /from must be a whole number/],
    [() => js.watch('k', { from: null }), /from must be a whole number, not null/],
    [() => js.watch('k', { only: 'puts' }), /only must be one of put, delete/],
    [() => db.compact(NaN), /revision must be a whole number/],
    [() => db.lease(2.5), /ttl must be a whole number/],
    [() => js.lease(5, { ID: 7n }), /the options of lease cannot have "ID"/],
    [() => js.revokeLease(undefined), /id must be a bigint, not undefined/],
    [() => js.addMember('http://a:1'), /peer URLs must be an array/],
    [
      txn({ compare: [], success: [] }),
      /a transaction cannot have "compare"; valid names are compares, success/,
    ],
    [txn({ success: op.put('k', 'v') }), /success of a transaction must be an array/],
    [txn({ success: [Promise.resolve()] }), /created with op.put, op.get and so on, not a promise/],
    [txn({ success: [,] }), /not undefined/], // oxlint-disable-line no-sparse-arrays
    [txn({ compares: [compare.mod('k', '>=' as '>', 1)] }), /must be one of =, !=, >, <, not ">="/],
    [txn({ compares: [compare.mod('k', '=', NaN)] }), /the operand of a comparison must be a whole number/],
    [() => compare.value('k', '=', undefined as never), /a value to compare with must be text/],
    [() => db.users.add('ann', 'hers' as never), /must be an object, such as \{ password \}, not text/],
    [() => db.users.add('ann', { roles: 'app' as never }), /roles must be an array of names, not text/],
    [() => db.users.add('ann', { password: 1234 as never }), /a password must be text, not a number/],
    [() => db.users.setPassword('ann', undefined as never), /a password must be text, not undefined/],
    [() => db.users.setPassword('ann', null as never), /a password must be text, not null/],
    [
      () => db.users.add('ann', { roles: ['app', 5 as never] }),
      /the name of a role must be text, not the number 5/,
    ],
    [() => db.users.remove(undefined as never), /the name of a user must be text, not undefined/],
    [() => js.disarm({ timeoutMs: 5 }), /the memberId of an alarm must be a bigint, not undefined/],
    [() => js.disarm({ memberId: 1n, kind: 'NOSPACE' }), /must be one of noSpace, corrupt, not "NOSPACE"/],
    [() => js.revisionAt(null), /the time must be a valid Date/],
    [() => js.campaign('e'), /the value of a candidate must be text or a Uint8Array, not undefined/],
    [
      () => js.register('s', { address: 'a:1' }, { check: { kind: 'tcp', intervalMs: 5 } }),
      /the options of check cannot have "intervalMs"/,
    ],
    [
      () => js.register('s', { address: 'a:1', metadata: { id: 1n } }),
      /the metadata of an instance cannot be serialized as JSON/,
    ],
    [() => js.fenced(Promise.resolve()), /fenced needs a lock.*await is missing/],
    [() => js.fenced(undefined), /fenced needs a lock.*not undefined/],
    [() => js.values(json), /values needs a codec, such as json\(\).*not a function/],
    [() => js.values(undefined), /values needs a codec.*not undefined/],
  ]
  for (const [call, message] of rows) {
    const error = await refusal(call)
    t.match(error, { name: 'KvorumError', code: 'ERR_KV_INVALID_ARGUMENT', message }, String(message))
  }
  t.same(server.calls, [], 'the server has heard nothing')
})

t.test('a range that ends before it starts has no keys, and is asked for as it is', async t => {
  const server = await FakeServer.start(t)
  server.unary(RANGE, () => ({ header, kvs: [], more: false, count: 0 }))
  const db = await connect({ endpoints: server.endpoint })
  t.teardown(() => db.close())
  t.same((await db.range({ start: 'b', end: 'a' })).entries, [])
  t.equal(server.calls.length, 1)
})

t.test('connecting takes no misspelt option either', async t => {
  const endpoints = 'http://127.0.0.1:1'
  for (const [options, message] of [
    [{ endpoints, logger: true }, /logger must have the methods .* but got true/],
    [{ endpoints, timeout: 5 }, /the options of connect cannot have "timeout"/],
    [{ endpoints, auth: { user: 'root', password: 'x' } }, /the options of auth cannot have "user"/],
    [{ endpoints, auth: { username: 'root', password: undefined } }, /auth.password must be text/],
    [{ endpoints, tls: { caFile: 'x' } }, /the options of tls cannot have "caFile"/],
    [{ endpoints, strategy: 'roundrobin' }, /strategy must be one of roundRobin, .*, not "roundrobin"/],
    [{ endpoints, strategy: { weight: {} } }, /the options of strategy cannot have "weight"/],
    [{ endpoints, strategy: { weights: { [endpoints]: -1 } } }, /the weight of .* must be 0 or more/],
    [{ endpoints, strategy: { weights: { 'a:1': 1 } } }, /names a:1, which is not one of the endpoints/],
    [{ endpoints, strategy: 'srvWeights' }, /srvWeights needs discovery.srv/],
    [{ endpoints, discovery: {} }, /discovery must have srv or members/],
    [{ endpoints, discovery: { SRV: 'x' } }, /the options of discovery cannot have "SRV"/],
    [{ discovery: { srv: 'http://example.com' } }, /discovery.srv must be a DNS name/],
    [{ discovery: { members: true } }, /no endpoints/],
    [{ endpoints, discovery: { members: true, refreshMs: 0 } }, /refreshMs must be a positive number/],
    [{ endpoints, toLeader: 'no' }, /toLeader must be true or false, not text/],
    [{ endpoints, tracer: {} }, /tracer must have a startSpan method/],
  ] as const)
    t.match(await refusal(() => connect(options as never)), { code: 'ERR_KV_INVALID_ARGUMENT', message })
})

t.test('what is wrong about servers does not compile', async t => {
  const endpoints = 'http://127.0.0.1:1'
  const wrong = [
    // @ts-expect-error neither endpoints nor a domain
    () => connect({ discovery: { members: true } }),
    // @ts-expect-error no such strategy
    () => connect({ endpoints, strategy: 'fastest' }),
    // @ts-expect-error no such option
    () => connect({ endpoints, discovery: { members: true, every: 5 } }),
    // @ts-expect-error weights are numbers
    () => connect({ endpoints, strategy: { weights: { [endpoints]: '1' } } }),
  ]
  for (const call of wrong) t.match(await refusal(call), { code: 'ERR_KV_INVALID_ARGUMENT' }, String(call))
})

t.test('what is meant goes on working', async t => {
  const server = await FakeServer.start(t)
  const db = await connect({ endpoints: server.endpoint })
  t.teardown(() => db.close())
  const ranges: string[][] = []
  server.unary(DELETE, ({ key, range_end }) => {
    ranges.push([key, range_end].map(bytes => Buffer.from(bytes).toString()))
    return { header }
  })
  await db.delete({ start: 'b' })
  await db.delete({ start: 'b', end: 'b' })
  await db.delete({ prefix: 'a' }, { prevKv: false, timeoutMs: 5_000 })
  const value = Buffer.from('v')
  const read = { key: Buffer.from('read'), value, create_revision: 1, mod_revision: 1, version: 1, lease: 0n }
  await db.delete(new Entry(read))
  t.same(ranges, [
    ['b', '\0'],
    ['b', 'b'],
    ['a', 'b'],
    ['read', ''],
  ])
  const puts: pb.PutRequest[] = []
  server.unary(PUT, request => (puts.push(request), { header }))
  await db.put('k', '', { keepValue: true })
  await db.put('k', null as never, { keepValue: true })
  await db.put('k', '😀')
  await loose(db).put('k', 'v', { lease: 5 })
  t.match(puts, [{ ignore_value: true }, { ignore_value: true }, { value: Buffer.from('😀') }, { lease: 5n }])
})

t.test('a copy of a row names its key, and one record of options serves several kinds of calls', async t => {
  const server = await FakeServer.start(t)
  const db = await connect({ endpoints: server.endpoint })
  t.teardown(() => db.close())
  const asked: string[][] = []
  const ask = ({ key, range_end }: { key: Uint8Array; range_end: Uint8Array }) => {
    asked.push([key, range_end].map(bytes => Buffer.from(bytes).toString()))
    return { header }
  }
  server.unary(RANGE, ask)
  server.unary(DELETE, ask)
  server.unary(PUT, () => ({ header }))
  const row = { key: 'a', value: 'v', version: 3 }
  await db.delete(row)
  const shared = { timeoutMs: 5_000, serializable: true, prevKv: true, limit: undefined }
  await db.put('b', 'v', shared)
  await db.get('b', shared)
  await db.delete('b', shared)
  t.same(asked, [
    ['a', ''],
    ['b', ''],
    ['b', ''],
  ])
})

t.test('bytes that change after the call are sent as they were', async t => {
  const server = await FakeServer.start(t)
  const db = await connect({ endpoints: server.endpoint })
  t.teardown(() => db.close())
  const texts: string[] = []
  const keep = (...all: (Uint8Array | null | undefined)[]) =>
    void texts.push(all.map(bytes => Buffer.from(bytes ?? []).toString()).join(' '))
  server.unary(TXN, ({ compare: [guard], success: [first, second] }) => {
    keep(guard?.key, guard?.value, first?.request_put?.key, first?.request_put?.value)
    keep(second?.request_range?.key, second?.request_range?.range_end)
    return { header }
  })
  server.unary(PUT, ({ key, value }) => (keep(key, value), { header }))
  server.unary(RANGE, ({ key }) => (keep(key), { header }))
  const bytes = Buffer.from('a')
  const txn: Txn = {
    compares: [compare.value({ key: bytes }, '=', bytes)],
    success: [op.put(bytes, bytes), op.range({ start: bytes, end: Buffer.from('b') })],
  }
  const put = db.put(bytes, bytes)
  const pages = db.entries({ prefix: bytes })
  bytes.fill('z')
  await put
  await db.txn(txn)
  for await (const entry of pages) t.fail(entry.name)
  t.same(texts, ['a a', 'a a a a', 'a b', 'a'])
})

t.test('a value that is no JSON makes a typed put reject', async t => {
  const server = await FakeServer.start(t)
  const db = await connect({ endpoints: server.endpoint })
  t.teardown(() => db.close())
  const circle: unknown[] = []
  circle.push(circle)
  for (const value of [
    undefined,
    NaN,
    -Infinity,
    { lease: 1n },
    circle,
    Promise.resolve(1),
    new Map([[1, 2]]),
    new Set([1]),
  ])
    await t.rejects(db.values(json()).put('k', value), {
      code: 'ERR_KV_INVALID_ARGUMENT',
      message: /as JSON/,
    })
  t.same(server.calls, [])
})

t.test('a user whose password is null gets none, and not the empty one', async t => {
  const server = await FakeServer.start(t)
  const db = await connect({ endpoints: server.endpoint })
  t.teardown(() => db.close())
  const hasNone: unknown[] = []
  server.unary('etcdserverpb.Auth/UserAdd', ({ options }) => (hasNone.push(options?.no_password), { header }))
  for (const password of [null, undefined, '', 'hers']) await db.users.add('ann', { password } as object)
  t.same(hasNone, [true, true, false, false])
})

t.test('text that says no turns a switch off, and any other truthy value turns it on', async t => {
  const server = await FakeServer.start(t)
  const db = await connect({ endpoints: server.endpoint })
  t.teardown(() => db.close())
  const js = loose(db)
  let sent: boolean[] = []
  const keep = (...switches: boolean[]) => (sent.push(...switches), { header })
  server.unary(RANGE, asked => keep(asked.serializable, asked.keys_only, asked.count_only))
  server.unary(PUT, asked => keep(asked.prev_kv, asked.ignore_value, asked.ignore_lease))
  server.unary(DELETE, asked => keep(asked.prev_kv))
  server.unary('etcdserverpb.KV/Compact', asked => keep(asked.physical))
  server.unary('etcdserverpb.Cluster/MemberAdd', asked => ({ ...keep(asked.isLearner), member: { ID: 1n } }))
  for (const [expected, spellings] of [
    [false, ['false', 'FALSE', ' no', 'off', '0', '', 0, null]],
    [true, ['true', 'yes', '1', 1]],
  ] as const)
    for (const given of spellings) {
      sent = []
      await js.range('k', { serializable: given, keysOnly: given, countOnly: given })
      await js.put('k', '', { prevKv: given, keepValue: given, keepLease: given })
      await js.delete('k', { prevKv: given })
      await js.compact(1, { physical: given })
      await js.addMember(['http://127.0.0.1:1'], { learner: given })
      t.same(sent, Array(9).fill(expected), JSON.stringify(given))
    }
})

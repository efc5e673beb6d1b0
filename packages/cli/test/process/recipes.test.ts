import t, { type Test } from 'tap'
import { compare, connect, json, KvorumError, op, type Keyspace, type KvorumClient } from '@kvorum/client'
import { Cluster } from './cluster.js'
import { RealEtcd, skipWithoutEtcd, temporaryDirectory } from './realEtcd.js'
import { holds } from './until.js'

/** The client's recipes are made of keys and leases alone: they must hold on kvorum and on etcd. */

t.setTimeout(300_000)

const LOST = { code: 'ERR_KV_LOCK_LOST', outcome: 'notApplied' }

const SERVERS: readonly [string, string | false, (t: Test) => Promise<string>][] = [
  ['kvorum', false, async t => (await Cluster.start(t, { nodes: 1 })).endpoints[0]!],
  [
    'etcd',
    skipWithoutEtcd,
    async t => (await (await RealEtcd.create(t, `${temporaryDirectory(t)}/data`)).start()).endpoint,
  ],
]

for (const [name, skip, start] of SERVERS) {
  t.test(`on ${name}`, { skip }, async t => {
    const endpoints = await start(t)
    const clients = [await connect({ endpoints }), await connect({ endpoints })] as const
    t.teardown(() => Promise.all(clients.map(client => client.close())))
    for (const [title, run] of Object.entries(RECIPES)) await t.test(title, t => run(t, ...clients))
    await t.test('users and roles', t => usersAndRoles(t, clients[0], endpoints))
  })
}

/** The last: from then on nobody gets in without a password. */
async function usersAndRoles(t: Test, db: KvorumClient, endpoints: string): Promise<void> {
  const { users } = db
  await users.add('root', { password: 'secret', roles: [] })
  await users.addRole('root')
  await users.grant('root', 'root')
  await users.addRole('reader')
  await users.allow('reader', 'read', { prefix: 'open/' })
  await users.allow('reader', 'readwrite', 'one')
  t.match(await users.role('reader'), [
    { access: 'readwrite', key: Buffer.from('one') },
    { access: 'read', key: Buffer.from('open/'), end: Buffer.from('open0') },
  ])
  await users.add('ann', { password: 'hers', roles: ['reader'] })
  t.same(
    [await users.list(), await users.roles()],
    [
      ['ann', 'root'],
      ['reader', 'root'],
    ],
  )
  t.same(await users.rolesOf('ann'), ['reader'])
  // etcd 3.4 has no call that tells.
  const enabled = await users.enabled().catch((error: KvorumError) => error.code !== 'ERR_KV_UNIMPLEMENTED')
  t.equal(enabled, false)
  await users.enable()
  const [ann, root] = await Promise.all([
    connect({ endpoints, auth: { username: 'ann', password: 'hers' } }),
    connect({ endpoints, auth: { username: 'root', password: 'secret' } }),
  ])
  await ann.put('one', '1')
  await t.rejects(ann.put('open/1', '1'), { code: 'ERR_KV_PERMISSION_DENIED' })
  await root.users.forbid('reader', 'one')
  await t.rejects(ann.put('one', '1'), { code: 'ERR_KV_PERMISSION_DENIED' })
  await root.users.setPassword('ann', 'new')
  await root.users.revoke('ann', 'reader')
  await root.users.remove('ann')
  await root.users.removeRole('reader')
  await root.users.disable()
  t.same([await users.list(), await users.roles()], [['root'], ['root']])
  await Promise.all([ann.close(), root.close()])
}

const RECIPES: Readonly<Record<string, (t: Test, db: KvorumClient, other: KvorumClient) => Promise<void>>> = {
  'a namespace': async (t, db) => {
    const app = db.namespace('app/')
    const heard = app.watch({ all: true })
    await heard.started
    await app.put('a', '1')
    await app.put('b', '2')
    await db.put('app0', 'outside')
    t.equal((await db.get('app/a'))?.text(), '1')
    t.equal((await app.get('a'))?.name, 'a')
    t.same(await namesIn(app), ['a', 'b'])
    t.same(
      (await app.range({ start: 'b' })).entries.map(entry => entry.name),
      ['b'],
    )
    const { results } = await app.txn({
      compares: [compare.value('a', '=', '1')],
      success: [
        op.get('b'),
        op.txn({ success: [op.put('c', '3', { prevKv: true }), op.range({ all: true })] }),
      ],
    })
    t.match(results, [
      { entries: [{ name: 'b' }] },
      { results: [{}, { entries: [{ name: 'a' }, { name: 'b' }, { name: 'c' }] }] },
    ])
    t.match((await app.delete({ all: true }, { prevKv: true })).previous, [
      { name: 'a' },
      { name: 'b' },
      { name: 'c' },
    ])
    const events = heard.batches()
    t.match((await events.next()).value, { events: [{ kind: 'put', entry: { name: 'a' } }] })
    await events.return()
    await using lease = await app.lease(60)
    await app.namespace('deep/').put('x', '', { lease })
    await db.put('elsewhere', '', { lease })
    t.same(
      (await app.leaseTimes(lease.id, { keys: true })).keys.map(key => Buffer.from(key).toString()),
      ['deep/x'],
    )
    t.equal((await db.get('app0'))?.text(), 'outside')
  },

  'what is written under a lock needs it': async (t, db, other) => {
    const lock = await db.lock('report')
    const mine = db.fenced(lock)
    t.match(await mine.put('page', '1', { prevKv: true }), { kind: 'put', previous: null })
    const first = await db.get('page')
    t.match(await mine.txn({ success: [op.put('page', '2')] }), {
      succeeded: true,
      results: [{ kind: 'put' }],
    })
    t.match(await mine.txn().if(compare.missing('page')).do(op.delete('page')).commit(), { succeeded: false })
    t.match(await mine.namespace('more/').put('page', '3'), { kind: 'put' })
    // The holder does not know yet that somebody has ended its lease.
    await other.delete({ key: lock.key })
    await using _next = await other.lock('report')
    await t.rejects(mine.put('page', 'late'), LOST)
    await t.rejects(mine.delete('page'), LOST)
    await t.rejects(mine.txn({ success: [op.put('page', 'late')] }), LOST)
    t.equal((await mine.get('page'))?.text(), '2', 'whoever only reads needs no lock')
    t.equal((await db.get('page'))?.createRevision, first?.createRevision)
    await lock.release()
  },

  'a semaphore has as many places as it says': async (t, db, other) => {
    const [first, second] = [await db.semaphore('pool', 2), await other.semaphore('pool', 2)]
    const got: string[] = []
    const third = db.semaphore('pool', 2).then(lock => (got.push('third'), lock))
    const fourth = other.semaphore('pool', 2).then(lock => (got.push('fourth'), lock))
    await holds('four keys', async () => (await db.count({ prefix: 'pool/' })) === 4)
    t.same(got, [])
    await first.release()
    await holds('one more holder', () => got.length === 1)
    await second.release()
    for (const lock of await Promise.all([third, fourth])) await lock.release()
    t.equal(await db.count({ prefix: 'pool/' }), 0)
    await t.rejects(db.semaphore('pool', 0), { code: 'ERR_KV_INVALID_ARGUMENT' })
  },

  'an election': async (t, db, other) => {
    const told: string[] = []
    const enough = new AbortController()
    const listening = (async () => {
      for await (const leader of other.leaders('office', { signal: enough.signal })) told.push(leader.text())
    })().catch((error: unknown) => error)
    t.equal(await db.leader('office'), null)
    const first = await db.campaign('office', 'one')
    const next = other.campaign('office', 'two')
    await holds('the first leader', () => told.length === 1)
    await first.proclaim('still one')
    await holds('what it says', () => told.length === 2)
    t.equal((await other.leader('office'))?.text(), 'still one')
    await first.release()
    await using second = await next
    await holds('the second leader', () => told.length === 3)
    t.same(told, ['one', 'still one', 'two'])
    await t.rejects(first.proclaim('again'), LOST)
    await second.proclaim('two')
    enough.abort(new Error('enough'))
    t.match(await listening, { message: 'enough' })
  },

  'a barrier': async (t, db, other) => {
    const barrier = db.barrier('migration')
    await barrier.passed()
    const holds2 = [await barrier.hold(), await other.barrier('migration').hold()]
    let passed = false
    const waiting = other
      .barrier('migration')
      .passed()
      .then(() => (passed = true))
    await holds2[0]!.release()
    t.equal(passed, false)
    await holds2[1]!.release()
    t.equal(await waiting, true)
  },

  'a queue gives each job to one, in order, and again when it was not done': async (t, db, other) => {
    await using here = db.queue('mail')
    const there = other.queue('mail')
    for (const job of ['1', '2', '3']) await here.add(job)
    const first = await here.take()
    const second = await there.take()
    t.same([first.text(), second.text()], ['1', '2'])
    await first.done()
    await first.done()
    const third = await here.take()
    const waiting = here.take()
    await there.close()
    await using again = await waiting
    t.equal(again.text(), '2', 'its taker has gone')
    await t.rejects(second.done(), LOST)
    t.equal(await here.size(), 2)
    await third.release()
    const all = await Promise.all([here.take(), here.add('4').then(() => other.queue('mail').take())])
    t.same(all.map(job => job.text()).sort(), ['3', '4'])
    for (const job of [again, ...all]) await job.done()
    t.equal(await db.count({ prefix: 'mail/' }), 0)

    const fresh = db.queue('mail')
    await Promise.all([fresh.add('5'), fresh.add('6')])
    await Promise.all([fresh.take(), fresh.take()])
    const { entries } = await db.range({ prefix: 'mail/taken/' })
    t.equal(entries.length, 2)
    t.equal(new Set(entries.map(entry => entry.lease)).size, 1, 'two first jobs at once go with one lease')
    await fresh.close()
    t.equal(await db.count({ prefix: 'mail/taken/' }), 0)
  },

  'transactions that meet run again': async (t, db, other) => {
    await db.put('balance/a', '100')
    const transfer = (client: Keyspace) =>
      client.transact(async tx => {
        const [a, b] = [await tx.get('balance/a'), await tx.get('balance/b')]
        tx.put('balance/a', `${Number(a!.text()) - 1}`)
        tx.put('balance/b', `${Number(b?.text() ?? 0) + 1}`)
        t.equal((await tx.get('balance/a'))?.text(), `${Number(a!.text()) - 1}`, 'it sees its own writes')
        return a!.modRevision
      })
    await Promise.all(Array.from({ length: 10 }, (_, at) => transfer(at % 2 === 0 ? db : other)))
    t.same(
      (await db.range({ prefix: 'balance/' })).entries.map(entry => entry.text()),
      ['90', '10'],
    )
    await db.transact(async tx => {
      tx.delete('balance/b')
      t.equal(await tx.get('balance/b'), null)
    })
    t.equal(await db.get('balance/b'), null)
    await t.rejects(
      db.transact(() => Promise.reject(new Error('mine'))),
      { message: 'mine' },
    )
  },

  'a transaction reads as of one revision, also several keys at once': async (t, db, other) => {
    const write = (value: string) =>
      other.txn({ success: [op.put('pair/a', value), op.put('pair/b', value)] })
    await write('0')
    let reading = true
    const writing = (async () => {
      for (let at = 1; reading; at++) await write(`${at}`)
    })()
    const apart: (string | undefined)[][] = []
    for (let at = 0; at < 200; at++)
      await db.transact(async tx => {
        const pair = await Promise.all([tx.get('pair/a'), tx.get('pair/b')])
        const [a, b] = pair.map(entry => entry?.text())
        if (a === undefined || a !== b) apart.push([a, b])
      })
    reading = false
    await writing
    t.same(apart, [])
  },

  'a view of what is there': async (t, db, other) => {
    await db.put('config/a', '1')
    const seen: string[][] = []
    const enough = new AbortController()
    const looking = (async () => {
      for await (const entries of db.view({ prefix: 'config/' }, { signal: enough.signal }))
        seen.push(entries.map(entry => `${entry.name}=${entry.text()}`))
    })().catch((error: unknown) => error)
    await holds('the first look', () => seen.length === 1)
    await other.txn({ success: [op.put('config/b', '2'), op.delete('config/a')] })
    await holds('the second', () => seen.length === 2)
    t.same(seen, [['config/a=1'], ['config/b=2']])
    enough.abort(new KvorumError('ERR_KV_CLOSED', 'enough'))
    t.match(await looking, { message: 'enough' })
  },

  'values of one kind': async (t, db, other) => {
    interface Order {
      readonly item: string
      readonly count: number
    }
    const isOrder = (stored: unknown): Order => {
      if (typeof (stored as Order).item !== 'string') throw new Error('it has no item')
      return stored as Order
    }
    const orders = db.namespace('orders/').values(json(isOrder))
    const watcher = orders.watch({ all: true })
    await watcher.started
    t.equal(await orders.create('1', { item: 'tea', count: 1 }), true)
    t.equal(await orders.create('1', { item: 'coffee', count: 1 }), false)
    await Promise.all(
      [db, other].map(client =>
        client
          .values(json(isOrder))
          .update('orders/1', order => ({ item: order!.item, count: order!.count + 1 })),
      ),
    )
    t.same(await orders.get('1'), { item: 'tea', count: 3 })
    t.match(await orders.range({ all: true }), [{ name: '1', value: { count: 3 } }])
    const heard = watcher[Symbol.asyncIterator]()
    t.match((await heard.next()).value, { kind: 'put', name: '1', value: { item: 'tea', count: 1 } })
    await heard.return()
    t.equal(await orders.update('1', () => null), null)
    t.equal(await orders.get('1'), null)
    await db.put('orders/2', '{}')
    await t.rejects(orders.get('2'), { code: 'ERR_KV_VALUE_INVALID', message: /of 2 .* it has no item/ })
    await t.rejects(orders.put('3', undefined as never), { code: 'ERR_KV_INVALID_ARGUMENT' })
  },

  'a service is found, and registered again when its lease was lost': async (t, db, other) => {
    const found: string[][] = []
    const enough = new AbortController()
    const looking = (async () => {
      for await (const instances of other.instances('api', { signal: enough.signal }))
        found.push(instances.map(({ address, metadata }) => `${address} ${JSON.stringify(metadata)}`))
    })().catch(() => undefined)
    await db.put('api/stray', 'no instance')
    const first = await db.register(
      'api',
      { address: '127.0.0.1:80', metadata: { zone: 'a' } },
      { id: '1', ttl: 3 },
    )
    await using second = await other.register('api', { address: '127.0.0.1:81' }, { id: '2' })
    await holds('both', () => found.at(-1)?.length === 2)
    t.same(found.at(-1), ['127.0.0.1:80 {"zone":"a"}', '127.0.0.1:81 undefined'])
    t.same((await db.get('api/2'))?.json(), { Op: 0, Addr: '127.0.0.1:81', Metadata: null })
    const lease = (await db.get('api/1'))!.lease
    await other.revokeLease(lease)
    await holds('one', () => found.at(-1)?.length === 1)
    await holds('both again', () => found.at(-1)?.length === 2)
    t.not((await db.get('api/1'))!.lease, lease)
    await second.update({ address: '127.0.0.1:82' })
    await first.close()
    await holds('the second at its new address', () => found.at(-1)?.join() === '127.0.0.1:82 undefined')
    enough.abort()
    await looking
  },
}

const namesIn = async (keys: Keyspace): Promise<string[]> => {
  const names: string[] = []
  for await (const entry of keys.entries({ all: true }, { pageSize: 1 })) names.push(entry.name)
  return names
}

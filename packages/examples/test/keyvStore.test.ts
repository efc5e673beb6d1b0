import { Keyv } from 'keyv'
import { startNode } from 'kvorum/embed'
import { simulate } from 'kvorum/testing'
import t from 'tap'
import { KeyvStore } from '#src/keyvStore.js'
import { connectAsToEtcd, whileOneHangs } from './hangingServer.js'

t.test('values of every kind, below any text', async t => {
  await using node = await startNode()
  const keyv = new Keyv({ store: new KeyvStore(node.db) })
  keyv.on('error', error => t.fail(String(error)))
  const keys = ['plain', '', ' ', 'ä/ö:ü', '日本', '😀', '\0', 'a'.repeat(5_000), "'; --", '../up']
  const values = [false, null, 0, 'text', { fizz: ['buzz'] }, Buffer.from('bytes'), '"', '', -1.5, [[]]]
  for (const [at, key] of keys.entries()) t.equal(await keyv.set(key, values[at]), true)
  t.same(await Promise.all(keys.map(key => keyv.get(key))), values)
  t.same(await keyv.get(keys), values)
  t.equal(await keyv.get('missing'), undefined)
  t.equal(await keyv.delete('plain'), true)
  t.equal(await keyv.delete('plain'), false)
  t.equal(await keyv.has('plain'), false)
})

t.test('clearing one namespace leaves all other keys alone', async t => {
  await using node = await startNode()
  const store = (namespace?: string): Keyv =>
    new Keyv({ store: new KeyvStore(node.db), ...(namespace === undefined ? {} : { namespace }) })
  const [one, other] = [store('a'), store('ab')]
  await node.db.put('keyv', 'beside')
  await node.db.put('keyv0', 'behind')
  await one.set('k', 1)
  await other.set('k', 2)
  const found: unknown[] = []
  for await (const each of one.iterator!(undefined)) found.push(each)
  t.same(found, [['k', 1]])
  await one.clear()
  t.equal(await one.get('k'), undefined)
  t.equal(await other.get('k'), 2)
  await new KeyvStore(node.db).clear()
  t.equal(await other.get('k'), undefined)
  t.equal(await node.db.count({ all: true }), 2)
})

t.test('hundreds at a time, large ones, and one of them twice', async t => {
  await using node = await startNode()
  const keyv = new Keyv({ store: new KeyvStore(node.db) })
  const many = Array.from({ length: 300 }, (_, at) => ({ key: `k${at}`, value: at }))
  await keyv.setMany([...many, { key: 'k7', value: 'last' }])
  t.same((await keyv.getMany(many.map(({ key }) => key))).slice(6, 9), [6, 'last', 8])
  const large = Array.from({ length: 5 }, (_, at) => ({ key: `l${at}`, value: 'x'.repeat(700_000) }))
  t.same(await keyv.setMany(large), [true, true, true, true, true])
  t.same(await keyv.hasMany(['l0', 'l4', 'none']), [true, true, false])
  await keyv.deleteMany([...many, ...large].map(({ key }) => key))
  t.equal(await node.db.count({ all: true }), 0)
})

t.test('what expires is taken away, never early, and costs few leases', async t => {
  const { value } = await simulate({ seed: 1 }, async ({ db, clock }) => {
    const store = new KeyvStore(db)
    const begun = clock.now()
    for (let i = 0; i < 20; i++) await store.set(`k${i}`, 'v', 10_000)
    await store.set('lasts', 'v')
    await store.set('k0', 'lasts now')
    const leases = (await db.leases()).length
    await clock.sleep(10_000 - (clock.now() - begun))
    const after = await db.count({ prefix: 'keyv/' })
    await clock.sleep(3_000)
    return { leases, after, left: (await db.range({ all: true })).entries.map(entry => entry.name) }
  })
  t.same(value, { leases: 1, after: 21, left: ['keyv/k0', 'keyv/lasts'] })
})

t.test('values are set and found while servers crash and calls get lost', async t => {
  for (const seed of [1, 2, 3]) {
    await simulate({ seed, faults: { crashEvery: 10, lossChance: 0.05 } }, async ({ db, clock }) => {
      const store = new KeyvStore(db)
      for (let i = 0; i < 60; i++) {
        const key = `k${i}`
        await store.set(key, `${i}`, ...(i % 2 === 0 ? [] : [600_000]))
        t.equal(await store.get(key), `${i}`)
        await clock.sleep(1_000)
      }
    })
  }
})

t.test('a write that arrives late undoes neither a newer value nor a delete', async t => {
  for (const last of ['new', undefined]) {
    await simulate({ seed: 1 }, async simulation => {
      const store = new KeyvStore(connectAsToEtcd(simulation))
      await whileOneHangs(simulation, async () => {
        for (const _ of simulation.faults.nodes) await store.set('k', 'old')
        await (last === undefined ? store.delete('k') : store.set('k', last))
      })
      const found: unknown[] = []
      for await (const each of store.iterator()) found.push(each)
      t.same(found, last === undefined ? [] : [['k', last]])
      await new KeyvStore(simulation.db).set('k', 'other')
      t.equal(await store.get('k'), 'other', 'a store that does not know of the retry can write too')
    })
  }
})

t.test('a value that has expired is missing, although the servers still have it', async t => {
  await using node = await startNode()
  const keyv = new Keyv({ store: new KeyvStore(node.db) })
  await keyv.set('lasts', 1)
  await keyv.set('expired', 2, 1)
  const setAt = Date.now()
  while (Date.now() <= setAt + 1) await node.db.get('k')
  t.equal(await keyv.has('expired'), false)
  t.same(await keyv.hasMany(['lasts', 'expired']), [true, false])
})

t.test('a value whose TTL is too long for a lease is stored without one', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ db }) => {
    const keyv = new Keyv({ store: new KeyvStore(db) })
    for (const ttl of [Infinity, Number.MAX_SAFE_INTEGER, 9e12]) {
      t.equal(await keyv.set('k', `${ttl}`, ttl), true)
      t.equal(await keyv.get('k'), `${ttl}`)
    }
    t.same(await db.leases(), [])
  })
})

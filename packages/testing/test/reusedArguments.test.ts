import t from 'tap'
import { json } from '@kvorum/client'
import { simulate } from '@kvorum/testing'

const ONE_NODE = { seed: 1, nodes: 1 }

t.test('an update writes the key that it was called with', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const numbers = db.values(json<number>())
    await numbers.put('a', 1)
    await numbers.put('b', 100)
    const key = Buffer.from('a')
    const updating = numbers.update(key, value => value! + 1)
    key.write('b')
    await updating
    t.same([await numbers.get('a'), await numbers.get('b')], [2, 100])
  })
})

t.test('a loop reads the keys that it was created with', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    for (const name of ['a', 'b']) {
      await db.values(json()).put(name, name)
      await db.namespace('e/').campaign(name, name)
      await db.namespace('s/').register(name, { address: name })
    }
    const key = Buffer.from('a')
    const loops: [AsyncGenerator<unknown, void>, unknown][] = [
      [db.view(key), [{ name: 'a' }]],
      [db.values(json()).view(key), [{ name: 'a' }]],
      [db.values(json()).entries(key), { name: 'a' }],
      [db.changeStream('c', { prefix: key })[Symbol.asyncIterator](), { events: [{ entry: { name: 'a' } }] }],
      [db.namespace('e/').leaders(key), { name: /^a/ }],
      [db.namespace('s/').instances(key), [{ address: 'a' }]],
    ]
    key.write('b')
    for (const [loop, first] of loops) {
      t.match((await loop.next()).value, first)
      await loop.return()
    }
  })
})

t.test('a registration writes the instance that it was given', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const stored = async (): Promise<unknown> => (await db.get('s/1'))?.json()
    const instance = { address: 'a', metadata: { version: 1 } }
    const registering = db.register('s', instance, { id: '1' })
    instance.address = 'b'
    instance.metadata.version = 2
    const registration = await registering
    t.match(await stored(), { Addr: 'a', Metadata: { version: 1 } })
    const updating = registration.update(instance)
    instance.metadata.version = 3
    await updating
    t.match(await stored(), { Addr: 'b', Metadata: { version: 2 } })
  })
})

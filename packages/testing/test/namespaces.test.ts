import t from 'tap'
import type { Keyspace } from '@kvorum/client'
import { simulate } from '@kvorum/testing'

const ONE_NODE = { seed: 1, nodes: 1 }

const NESTED: Record<string, (db: Keyspace) => Promise<Keyspace>> = {
  'a nested namespace': async db => db.namespace('a/').namespace('b/'),
  'a namespace of a fenced namespace': async db => {
    const outer = db.namespace('a/')
    return outer.fenced(await outer.lock('l')).namespace('b/')
  },
}

for (const [name, nest] of Object.entries(NESTED))
  t.test(`a watch in ${name} sees the keys of that namespace, and no others`, async t => {
    await simulate(ONE_NODE, async ({ db }) => {
      const inner = await nest(db)
      const watches = [inner.watch('k'), inner.watch({ all: true })]
      await Promise.all(watches.map(({ started }) => started))
      await db.put('b/a/k', 'foreign')
      await db.put('a/c/k', 'foreign')
      await inner.put('k', 'own')
      for (const watch of watches) {
        const { value } = await watch[Symbol.asyncIterator]().next()
        t.same([value?.entry.name, value?.entry.text()], ['k', 'own'])
      }
    })
  })

t.test('a lock in a nested namespace passes to the next waiter', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const inner = db.namespace('a/').namespace('b/').namespace('c/')
    const first = await inner.lock('l')
    const second = inner.lock('l')
    await clock.sleep(1_000)
    await first.release()
    t.ok((await second).revision > first.revision)
  })
})

t.test('a lock fences only the namespace in which it was acquired', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const inner = db.namespace('a/').namespace('b/')
    const refusal = { code: 'ERR_KV_INVALID_ARGUMENT', message: /acquired in another namespace/ }
    for (const lock of [await inner.lock('l'), await inner.campaign('e', 'me')]) {
      t.throws(() => db.fenced(lock), refusal)
      t.throws(() => inner.namespace('c/').fenced(lock), refusal)
      await t.resolves(db.namespace('a/b/').fenced(lock).put('k', 'v'))
    }
  })
})

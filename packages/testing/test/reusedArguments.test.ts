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

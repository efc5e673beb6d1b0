import { simulate } from 'kvorum/testing'
import t from 'tap'

t.test('a change stream begins where it was told to, and says when its history is gone', async t => {
  await simulate({ seed: 6 }, async ({ db }) => {
    for (let i = 0; i < 3; i++) await db.put(`a/${i}`, 'x')
    const stream = db.changeStream('streams/a', { prefix: '' }, { begin: 'now' })
    const read = async (): Promise<string[]> => {
      for await (const batch of stream) {
        await batch.done()
        return [batch.kind, ...batch.events.map(({ kind, entry }) => `${kind} ${entry.name}`)]
      }
      return []
    }
    const [change] = await Promise.all([
      read(),
      (async () => {
        while ((await stream.position()) === null);
        await db.put('b', 'y')
      })(),
    ])
    t.same(change, ['changes', 'put b'], 'its own keys are left out, although it follows all')

    await db.delete('b')
    t.same(await read(), ['changes', 'delete b'])
    await db.put('c', 'z')
    await db.compact((await db.put('c', 'zz')).revision)
    t.same(await read(), ['lastKeys', 'put a/0', 'put a/1', 'put a/2', 'put c'])

    await stream.moveTo(null)
    t.equal(await stream.position(), null)
    t.throws(() => db.changeStream('x', 'y', { begin: 'then' as never }), /begin must be one of keys, now/)
  })
})

t.test('what is not done comes again, however long the stream was quiet', async t => {
  await simulate({ seed: 7, secondsMax: 1_200 }, async ({ db, clock }) => {
    const over = new AbortController()
    const stream = db.changeStream('streams/a', { prefix: 'a/' }, { begin: 'now', signal: over.signal })
    const batches = stream[Symbol.asyncIterator]()
    const first = batches.next()
    while ((await stream.position()) === null);
    const { revision } = await db.put('a/1', 'x')
    const second = first.then(() => batches.next())
    await db.put('a/2', 'y')
    await second
    const third = batches.next()
    await (await first).value!.done()
    await clock.sleep(11 * 60_000)
    t.equal(await stream.position(), revision)
    over.abort(new Error('enough'))
    await t.rejects(third, /enough/)
    for await (const { events } of db.changeStream('streams/a', { prefix: 'a/' })) {
      t.same(
        events.map(({ entry }) => entry.name),
        ['a/2'],
      )
      break
    }
  })
})

t.test('a quiet stream saves its position only if something else has been written', async t => {
  await simulate({ seed: 7, nodes: 1, secondsMax: 1_500 }, async ({ db, clock }) => {
    const stream = db.changeStream('streams/a', { prefix: 'a/' }, { begin: 'now' })
    void stream[Symbol.asyncIterator]().next()
    while ((await stream.position()) === null);
    const first = await stream.position()
    await clock.sleep(11 * 60_000)
    t.equal(await stream.position(), first)
    const { revision } = await db.put('other', 'x')
    await clock.sleep(11 * 60_000)
    t.equal(await stream.position(), revision)
  })
})

t.test('a stream of deletes gets nothing else, and does not skip those that were compacted', async t => {
  await simulate({ seed: 8 }, async ({ db }) => {
    const stream = db.changeStream('streams/a', { prefix: 'a/' }, { only: 'delete' })
    const read = async (): Promise<string[]> => {
      for await (const batch of stream) {
        await batch.done()
        return batch.events.map(({ kind, entry }) => `${kind} ${entry.name}`)
      }
      return []
    }
    const first = read()
    while ((await stream.position()) === null);
    for (const key of ['a/1', 'a/2']) await db.put(key, 'x')
    await db.delete('a/1')
    t.same(await first, ['delete a/1'])
    await db.delete('a/2')
    await db.compact((await db.put('other', 'x')).revision)
    await t.rejects(read(), { code: 'ERR_KV_COMPACTED' })
  })
})

t.test('a stream keeps its position if it is moved to something that is no revision', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ db }) => {
    const stream = db.changeStream('streams/a', { prefix: 'a/' })
    await stream.moveTo(3)
    for (const wrong of [undefined, NaN, 1.5, -1, '', new Date(0), Promise.resolve(1)])
      await t.rejects(stream.moveTo(wrong as never), { code: 'ERR_KV_INVALID_ARGUMENT' })
    t.equal(await stream.position(), 3)
    for (const same of ['4', 5n]) {
      await stream.moveTo(same as never)
      t.equal(await stream.position(), Number(same))
    }
  })
})

t.test('a stream that would skip all its keys as its own is refused', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ db }) => {
    const first = async (keys: Parameters<typeof db.changeStream>[1]): Promise<string[]> => {
      for await (const { events } of db.changeStream('orders', keys))
        return events.map(({ entry }) => entry.name)
      return []
    }
    await db.put('orders/1', 'tea')
    await db.put('pens', 'red')
    const refused = { code: 'ERR_KV_INVALID_ARGUMENT', message: /would deliver nothing/ }
    for (const keys of [
      { prefix: 'orders/' },
      { prefix: 'orders/1' },
      'orders/1',
      { start: 'orders/1', end: 'orders/2' },
    ])
      await t.rejects(first(keys), refused)
    t.equal(await db.count({ all: true }), 2, 'it has written nothing')
    for (const keys of [{ all: true }, { start: 'orders/1' }, { start: 'orders/1', end: 'q' }] as const)
      t.same(await first(keys), ['pens'])
  })
})

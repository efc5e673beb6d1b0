import t from 'tap'
import { json, type ChangeBatch, type KvorumClient, KvorumError, type Lock } from '@kvorum/client'
import { simulate } from '@kvorum/testing'

const ONE_NODE = { seed: 1, nodes: 1 }

t.test(
  'closing a client aborts the signals of what it holds, and its loops end without an error',
  async t => {
    await simulate(ONE_NODE, async ({ db, clock }) => {
      const lock = await db.lock('l')
      const lease = await db.lease(10)
      lease.on('lost', () => t.fail('closing is not reported as a loss'))
      const released = await db.lock('released')
      await released.release()
      const event = db.watch('k', { signal: lock.signal }).batches().next()
      const change = db.changeStream('s', 'k', { begin: 'now' })[Symbol.asyncIterator]().next()
      await clock.sleep(1_000)
      await db.close()
      t.match(lock.signal.reason, { code: 'ERR_KV_CLOSED' })
      t.match(lease.signal.reason, { code: 'ERR_KV_CLOSED' })
      t.equal(released.signal.aborted, false)
      t.match(await Promise.all([event, change]), [{ done: true }, { done: true }])
    })
  },
)

t.test('closing a queue aborts the signals of its jobs before others can take them', async t => {
  await simulate(ONE_NODE, async ({ db, connect }) => {
    const queue = db.queue('mail')
    await queue.add('letter')
    const job = await queue.take()
    const taken = connect()
      .queue('mail')
      .take()
      .then(() => job.signal.reason as unknown)
    await queue.close()
    t.match(await taken, { code: 'ERR_KV_CLOSED' })
    await queue.add('parcel')
    t.equal((await queue.take()).signal.aborted, false, 'the queue can be used again')
  })
})

/** Starts to read a stream in which each key under a/ is a batch of its own. */
async function readChanges(
  db: KvorumClient,
  count: number,
): Promise<AsyncGenerator<ChangeBatch, void, undefined>> {
  const stream = db.changeStream('s', { prefix: 'a/' })
  await stream.moveTo((await db.put('start', '')).revision)
  for (let at = 0; at < count; at++) await db.put(`a/${at}`, '')
  return stream[Symbol.asyncIterator]()
}

t.test('a change stream delivers no buffered batches after it has lost its lock', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const batches = await readChanges(db, 3)
    await batches.next()
    const { entries } = await db.range({ prefix: 's/consumer/' })
    await db.revokeLease(entries[0]!.lease)
    await clock.sleep(10_000)
    await t.rejects(batches.next(), { code: 'ERR_KV_LEASE_LOST' })
  })
})

t.test('a change stream delivers no buffered batches after its client is closed', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const batches = await readChanges(db, 3)
    await batches.next()
    await clock.sleep(1_000)
    await db.close()
    t.equal((await batches.next()).done, true)
  })
})

t.test('concurrent calls of done never move the position of a change stream back', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const batches = await readChanges(db, 8)
    const newestFirst: ChangeBatch[] = []
    while (newestFirst.length < 8) newestFirst.unshift((await batches.next()).value!)
    await Promise.all(newestFirst.map(batch => batch.done()))
    const { modRevision: lastSave } = (await db.get('s/position'))!
    const positions: number[] = []
    for await (const { revision, entry } of db.watch('s/position', { from: 1 })) {
      positions.push(Number(entry.text()))
      if (revision === lastSave) break
    }
    t.same(
      positions,
      [...positions].sort((a, b) => a - b),
    )
    t.equal(positions.at(-1), newestFirst[0]!.revision)
  })
})

t.test('a save that arrives late does not move the position of a change stream back', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const batches = await readChanges(db, 2)
    const [first, second] = [(await batches.next()).value!, (await batches.next()).value!]
    const late: (() => Promise<unknown>)[] = []
    const fenced = db.fenced.bind(db)
    t.capture(db, 'fenced', (lock: Lock) => {
      const keyspace = fenced(lock)
      for (const name of ['put', 'txn'] as const) {
        const write = keyspace[name].bind(keyspace) as (...args: unknown[]) => Promise<unknown>
        t.capture(keyspace, name, (...args: unknown[]) => {
          if (late.length > 0) return write(...args)
          late.push(() => write(...args))
          return Promise.reject(new KvorumError('ERR_KV_UNAVAILABLE', 'no response', { outcome: 'unknown' }))
        })
      }
      return keyspace
    })
    await first.done()
    await second.done()
    await late[0]!()
    t.equal((await db.get('s/position'))?.text(), `${second.revision}`)
  })
})

t.test('a change stream keeps its lock until pending calls of done have finished', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const saves: Promise<void>[] = []
    for await (const batch of await readChanges(db, 8)) if (saves.push(batch.done()) === 8) break
    await t.resolves(Promise.all(saves))
  })
})

t.test('instances yields no partial list when the client is closed', async t => {
  await simulate(ONE_NODE, async ({ db, connect, clock }) => {
    await connect().register('api', { address: 'a:1' })
    const lists = db.instances('api')
    t.match((await lists.next()).value, [{ address: 'a:1' }])
    const next = lists.next()
    await clock.sleep(1_000)
    await db.close()
    t.same(await next, { done: true, value: undefined })
  })
})

t.test('transact runs again if its own revision is compacted, but not for any other compaction', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const { revision } = await db.put('a', '1')
    let runs = 0
    await db.transact(async tx => {
      await tx.get('a')
      if (++runs === 1) await db.compact((await db.put('b', '2')).revision)
      await tx.get('b')
    })
    t.equal(runs, 2)
    const readOld = db.transact(async () => {
      if (++runs > 3) throw new Error('it ran again')
      await db.get('a', { revision })
    })
    await t.rejects(readOld, { code: 'ERR_KV_COMPACTED' })
  })
})

t.test('an instance that is updated during an outage stays registered', async t => {
  await simulate({ seed: 1 }, async ({ db, clock, faults }) => {
    const registration = await db.register('api', { address: 'a:1' }, { ttl: 5 })
    for (const node of faults.nodes) faults.pause(node)
    await clock.sleep(6_000)
    const updated = registration.update({ address: 'a:2' }).catch(() => undefined)
    await clock.sleep(9_000)
    faults.heal()
    await updated
    await clock.sleep(30_000)
    t.match((await db.instances('api').next()).value, [{ address: 'a:2' }])
  })
})

t.test('of concurrent updates of an instance, the last one wins', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const registration = await db.register('api', { address: 'a:1' })
    await Promise.all([2, 3, 4, 5, 6, 7].map(port => registration.update({ address: `a:${port}` })))
    t.match((await db.instances('api').next()).value, [{ address: 'a:7' }])
  })
})

t.test('an instance that drains and closes leaves its successor with the same id registered', async t => {
  await simulate(ONE_NODE, async ({ db, connect }) => {
    const old = await db.register('api', { address: 'a:1' }, { id: 'one' })
    await connect().register('api', { address: 'a:2' }, { id: 'one' })
    await old.update({ address: 'a:1', weight: 0 })
    await old.close()
    t.match((await db.instances('api').next()).value, [{ address: 'a:2' }])
  })
})

for (const [closes, stays] of [
  [0, 1],
  [1, 0],
] as const)
  t.test(`an instance that loses its lease leaves the key to its successor (${closes} closes)`, async t => {
    await simulate(ONE_NODE, async ({ db, connect, clock, faults }) => {
      const registrations = [
        await db.register('api', { address: 'a:0' }, { id: 'one', ttl: 5 }),
        await connect().register('api', { address: 'a:1' }, { id: 'one', ttl: 60 }),
      ]
      faults.crash('node-1')
      await clock.sleep(8_000)
      faults.heal()
      await clock.sleep(10_000)
      t.match((await db.instances('api').next()).value, [{ address: 'a:1' }])
      await registrations[closes]!.close()
      await clock.sleep(1_000)
      t.match((await db.instances('api').next()).value, [{ address: `a:${stays}` }])
    })
  })

t.test('a closed registration refuses an update', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const registration = await db.register('api', { address: 'a:1' })
    await registration.close()
    await t.rejects(registration.update({ address: 'a:2' }), { code: 'ERR_KV_CLOSED' })
  })
})

t.test('a signal ends a registration that waits for a majority', async t => {
  await simulate({ seed: 1 }, async ({ db, clock, faults }) => {
    faults.crash('node-2')
    faults.crash('node-3')
    const enough = new AbortController()
    clock.timer(15_000, () => enough.abort(new Error('enough')))
    await t.rejects(db.register('api', { address: 'a:1' }, { signal: enough.signal }), { message: 'enough' })
    faults.heal()
    await clock.sleep(10_000)
    t.equal(await db.count({ prefix: 'api/' }), 0)
  })
})

t.test('an instance is registered only if register resolves, whenever its signal is aborted', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    for (let ms = 0, isRegistered = false; !isRegistered; ms += 0.5) {
      const enough = new AbortController()
      clock.timer(ms, () => enough.abort('enough'))
      isRegistered = await db.register('api', { address: 'a:1' }, { signal: enough.signal }).then(
        () => true,
        (error: unknown) => (error === 'enough' ? false : Promise.reject(error as Error)),
      )
      await clock.sleep(1_000)
      t.equal(await db.count({ prefix: 'api/' }), isRegistered ? 1 : 0)
    }
  })
})

t.test('a job whose release fails is given back once the cluster can be reached', async t => {
  await simulate(ONE_NODE, async ({ db, connect, faults }) => {
    const queue = db.queue('mail', { ttl: 30 })
    await queue.add('letter')
    const job = await queue.take()
    faults.crash('node-1')
    await t.rejects(job.release())
    faults.heal()
    t.equal((await connect().queue('mail').take()).text(), 'letter')
    t.equal(job.signal.aborted, false, 'its lease is still renewed')
  })
})

t.test('an aborted wait for a lock does not wait long for a cluster that is silent', async t => {
  await simulate(ONE_NODE, async ({ db, connect, clock, faults }) => {
    const held = await connect().lock('l', { ttl: 60 })
    const enough = new AbortController()
    const waiting = db.lock('l', { ttl: 60, signal: enough.signal })
    await clock.sleep(1_000)
    faults.pause('node-1')
    const abortedAt = clock.now()
    enough.abort(new Error('enough'))
    await t.rejects(waiting, { message: 'enough' })
    t.ok(clock.now() - abortedAt < 2_000)
    faults.heal()
    await held.release()
    await clock.sleep(1_000)
    t.equal(await db.count({ prefix: 'l/' }), 0, 'it has left the line all the same')
  })
})

t.test('leaders ends without an error when the client is closed', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const next = db.leaders('office').next()
    await clock.sleep(1_000)
    await db.close()
    t.same(await next, { done: true, value: undefined })
  })
})

t.test('of the values that wait behind a failed proclaim, the last one wins', async t => {
  for (const seed of [1, 2, 3]) {
    await simulate({ seed, nodes: 1 }, async ({ db, faults }) => {
      const leadership = await db.campaign('e', 'first', { ttl: 600 })
      faults.crash('node-1')
      const failing = leadership.proclaim('a').catch(() => faults.heal())
      await Promise.all([failing, ...['b', 'c', 'd'].map(value => leadership.proclaim(value))])
      t.equal((await db.leader('e'))?.text(), 'd')
    })
  }
})

t.test('a lock is released even if the connection is lost during the release', async t => {
  await simulate(ONE_NODE, async ({ db, faults }) => {
    let failures = 0
    for (let round = 0; round < 30; round++) {
      const lock = await db.lock(`l${round}`, { ttl: 600 })
      faults.lossChance = 0.15
      await lock.release().catch(() => failures++)
      faults.lossChance = 0
    }
    t.equal(failures, 0)
    t.equal(await db.count({ prefix: 'l' }), 0)
  })
})

const LOOPS: Record<string, (db: KvorumClient) => AsyncIterable<unknown>> = {
  leaders: db => db.namespace('app/').leaders('e'),
  view: db => db.view({ prefix: 'app/' }),
  instances: db => db.instances('api'),
  changeStream: db => db.changeStream('s', { prefix: 'app/' }),
}

for (const [name, loop] of Object.entries(LOOPS))
  t.test(`${name} ends without an error wherever it is when its client is closed`, async t => {
    await simulate(ONE_NODE, async ({ db, connect }) => {
      await db.namespace('app/').campaign('e', 'me')
      const begin = (client: KvorumClient): AsyncIterator<unknown> => loop(client)[Symbol.asyncIterator]()
      const [first, second] = [connect(), connect()]
      const reading = begin(first).next()
      await first.close()
      t.match(await reading, { done: true }, 'before its first item')
      const items = begin(second)
      await items.next()
      await second.close()
      t.match(await items.next(), { done: true }, 'in the body of the loop')
      await t.rejects(begin(second).next(), { code: 'ERR_KV_CLOSED' }, 'a closed client begins no loop')
    })
  })

t.test('a typed update stores what an async callback resolves with', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const counts = db.values(json<number>())
    await counts.put('k', 1)
    t.equal(await counts.update('k', async count => count! + 1), 2)
    t.equal(await counts.get('k'), 2)
    await counts.update('k', async () => null)
    t.equal(await db.get('k'), null)
  })
})

t.test('a write that comes after the callback of transact has returned is refused', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const tx = await db.transact(async tx => tx)
    const refused = { code: 'ERR_KV_INVALID_ARGUMENT', message: /has already returned/ }
    t.throws(() => tx.put('k', 'v'), refused)
    t.throws(() => tx.delete('k'), refused)
  })
})

t.test('a semaphore that is released is read again only by the first few who wait', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const holders = [await db.semaphore('s', 2), await db.semaphore('s', 2)]
    const giveUp = new AbortController()
    for (let waiter = 0; waiter < 12; waiter++) {
      const options = waiter === 1 ? { signal: giveUp.signal } : {}
      db.semaphore('s', 2, options).then(
        place => holders.push(place),
        () => undefined,
      )
      await clock.sleep(100)
    }
    const ranges = t.capture(db, 'range', db.range.bind(db))
    await holders[0]!.release()
    await clock.sleep(100)
    t.equal(holders.length, 3)
    t.equal(ranges().length, 2, 'by the one whose turn it is, and by one that moves up to the front')
    giveUp.abort()
    for (let released = 1; released <= 10; released++) {
      await holders[released]!.release()
      await clock.sleep(100)
      t.equal(holders.length, released + 3, 'each release lets in one more, also past one who gave up')
    }
    t.ok(ranges().length <= 2 * 11, 'at most two reads for each key that went')
  })
})

t.test('a long queue is sorted once by each worker, and its jobs still come in order', async t => {
  await simulate(ONE_NODE, async ({ db, connect }) => {
    const queue = db.queue('q')
    const other = connect().queue('q')
    const names = Array.from({ length: 200 }, (_, at) => `job ${at}`)
    for (const name of names) await queue.add(name)
    const ranges = t.capture(db, 'range', db.range.bind(db))
    const held = await queue.take()
    const taken: string[] = []
    const finish = async (worker: typeof queue, count: number): Promise<void> => {
      for (let done = 0; done < count; done++) {
        const job = await worker.take()
        taken.push(job.text())
        await job.done()
      }
    }
    await finish(queue, 20)
    await finish(other, 40)
    await queue.add('late')
    await held.release()
    await finish(queue, 141)
    t.same(taken, [...names.slice(1, 61), names[0], ...names.slice(61), 'late'])
    const sorts = ranges().filter(({ args }) => args[1]?.sortBy === 'create')
    t.equal(sorts.length, 3, 'the first job, those to remember, and the late one')
  })
})

t.test('a transaction that reads its own write sees the lease', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const lease = await db.lease(10)
    await db.transact(async tx => {
      tx.put('k', 'a', { lease })
      const entry = (await tx.get('k'))!
      tx.put('k', `${entry.text()}b`, { lease: entry.lease })
    })
    const entry = await db.get('k')
    t.same([entry?.text(), entry?.lease], ['ab', lease.id])
  })
})

t.test('a fence cannot have the revision of a missing key', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    t.throws(() => db.fenced({ key: Buffer.from('l/1'), revision: 0 }), { code: 'ERR_KV_INVALID_ARGUMENT' })
  })
})

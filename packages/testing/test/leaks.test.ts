import { getEventListeners } from 'node:events'
import t from 'tap'
import type { KvorumClient } from '@kvorum/client'
import { simulate } from '@kvorum/testing'

const ONE_NODE = { seed: 1, nodes: 1 }

/** Its listeners, and the signals that `AbortSignal.any` derived from it, which Node.js keeps in a set of its own. */
function attachedTo(signal: AbortSignal): number {
  const derived = Object.getOwnPropertySymbols(signal).find(key => key.description === 'kDependantSignals')
  const set = derived === undefined ? undefined : (Reflect.get(signal, derived) as Set<unknown> | undefined)
  return getEventListeners(signal, 'abort').length + (set?.size ?? 0)
}

async function readFirst(items: AsyncIterable<unknown>): Promise<void> {
  const iterator = items[Symbol.asyncIterator]()
  await iterator.next()
  await iterator.return?.()
}

const USES: Record<string, (db: KvorumClient, signal: AbortSignal) => Promise<unknown>> = {
  'the first write of a client': (db, signal) => db.put('k', 'v', { signal }),
  'a lock': async (db, signal) => (await db.lock('l', { signal })).release(),
  'an election': async (db, signal) => (await db.campaign('e', 'me', { signal })).release(),
  'a take': async (db, signal) => (await db.queue('q').add('job'), db.queue('q').take({ signal })),
  'a change stream': (db, signal) => readFirst(db.changeStream('s', 'k', { signal })),
  'a snapshot that fails': (db, signal) => readFirst(db.snapshot({ signal })).catch(() => undefined),
  'a list of instances': (db, signal) => readFirst(db.instances('api', { signal })),
}

for (const [name, use] of Object.entries(USES))
  t.test(`${name} leaves nothing on a signal that outlives it`, async t => {
    await simulate(ONE_NODE, async ({ db }) => {
      const { signal } = new AbortController()
      await use(db, signal)
      t.equal(attachedTo(signal), 0)
    })
  })

t.test('those who wait for a lock share one listener on their signal, which cancels them all', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    await db.lock('l')
    const stop = new AbortController()
    const waiters: Promise<unknown>[] = []
    for (let count = 0; count < 3; count++) {
      waiters.push(db.lock('l', { signal: stop.signal }).catch((error: unknown) => error))
      await clock.sleep(1_000)
    }
    await (await db.lock('other', { signal: stop.signal })).release()
    t.equal(attachedTo(stop.signal), 1, 'more than ten would print a warning')
    stop.abort('enough')
    t.strictSame(await Promise.all(waiters), ['enough', 'enough', 'enough'])
    t.equal(attachedTo(stop.signal), 0)
  })
})

t.test('instances does not pile up handlers on a promise while a service changes', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const registration = await db.register('api', { address: 'a:0' })
    const lists = db.instances('api')
    await lists.next()
    // A pending promise keeps its handlers, and with them every list that they can reach.
    const handlers = new Map<unknown, number>()
    const then = Reflect.get(Promise.prototype, 'then') as (...handlers: unknown[]) => unknown
    const { restore } = t.capture(Promise.prototype, 'then', function (this: unknown, ...given: unknown[]) {
      handlers.set(this, (handlers.get(this) ?? 0) + 1)
      return then.apply(this, given)
    })
    for (let port = 1; port <= 20; port++) {
      await registration.update({ address: `a:${port}` })
      await lists.next()
    }
    restore()
    await lists.return()
    t.ok(Math.max(...handlers.values()) < 10)
  })
})

t.test('updates of a registration do not pile up while one is being written', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const registration = await db.register('api', { address: 'a:0' })
    const ports = Array.from({ length: 50 }, (_, at) => at + 1)
    const first = registration.update({ address: 'a:0' })
    await Promise.resolve()
    await Promise.all([first, ...ports.map(port => registration.update({ address: `a:${port}` }))])
    const [entry] = (await db.range({ prefix: 'api/' })).entries
    t.match(entry!.text(), '"a:50"')
    t.equal(entry!.version, 3, 'the registration, the first update, and one write for all others')
  })
})

t.test('calls, watches and workers share one listener on their signal, which cancels them all', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const stop = new AbortController()
    const { signal } = stop
    const waits = [1, 2].flatMap(() => [
      db.watch('k', { signal }).batches().next(),
      db.queue('q').take({ signal }),
    ])
    await clock.sleep(1_000)
    const all = Promise.allSettled([...waits, db.get('k', { signal }), db.put('other', 'v', { signal })])
    t.equal(attachedTo(signal), 1, 'more than ten would print a warning')
    stop.abort('enough')
    t.strictSame(await all, Array(6).fill({ status: 'rejected', reason: 'enough' }))
    t.equal(attachedTo(signal), 0)
  })
})

t.test('a signal from a polyfill cancels a call', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const listeners = new Set<() => void>()
    const signal = {
      aborted: false,
      reason: 'enough',
      addEventListener: (_: string, listener: () => void) => listeners.add(listener),
      removeEventListener: (_: string, listener: () => void) => listeners.delete(listener),
    }
    const read = db.get('k', { signal: signal as unknown as AbortSignal })
    signal.aborted = true
    for (const listener of listeners) listener()
    t.equal(await read.catch((error: unknown) => error), 'enough')
  })
})

t.test('a queue that is never closed keeps its lease only while it holds a job', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const queue = db.queue('q')
    for (const name of ['held', 'done', 'released']) await queue.add(name)
    const before = (await db.leases()).length
    const held = await queue.take()
    const done = await db.queue('q').take()
    await done.done()
    await (await db.queue('q').take()).release()
    await clock.sleep(30_000)
    t.equal((await db.leases()).length, before + 1)
    await held.done()
    await clock.sleep(30_000)
    t.equal((await db.leases()).length, before)
    t.notOk(held.signal.aborted, 'a finished job has lost nothing')
    t.equal((await queue.take()).text(), 'released', 'the queue gets a new lease')
    await db.close()
    await t.rejects(done.release(), { code: 'ERR_KV_CLOSED' })
    const sent = t.capture(db, 'txn', () => Promise.reject(new Error('closed')))
    await clock.sleep(30_000)
    t.equal(sent().length, 0, 'a release is not retried on a closed client')
  })
})

t.test('a job that was abandoned with an earlier lease does not keep the next one alive', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const queue = db.queue('q')
    await queue.add('job')
    const before = (await db.leases()).length
    await queue.take()
    await queue.close()
    await (await queue.take()).done()
    await clock.sleep(30_000)
    t.equal((await db.leases()).length, before)
  })
})

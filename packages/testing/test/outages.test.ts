import t, { type Test } from 'tap'
import { op, type KvorumError } from '@kvorum/client'
import { simulate, type Simulation } from '@kvorum/testing'

/** A wait that is woken reads its keys again. An outage may begin at any moment around that. */

const DELAYS_MS = Array.from({ length: 24 }, (_, step) => step / 2)
/** Longer than a call is retried, and shorter than `TTL`. */
const OUTAGE_MS = 20_000
const TTL = 120

/** Prepares a wait. `wakeUp` is called once the wait is under way; without it, the wait needs no help. */
type Scenario = (simulation: Simulation) => Promise<{
  readonly waiting: () => Promise<unknown>
  readonly wakeUp?: () => Promise<unknown>
}>

async function outage({ faults, clock }: Simulation, afterMs: number): Promise<void> {
  await clock.sleep(afterMs)
  faults.crash('node-1')
  await clock.sleep(OUTAGE_MS)
  faults.heal()
}

async function outlastsOutage(t: Test, scenario: Scenario, expected: unknown): Promise<void> {
  for (const afterMs of DELAYS_MS) {
    const { value } = await simulate({ seed: 1, nodes: 1 }, async simulation => {
      const { waiting, wakeUp } = await scenario(simulation)
      const result = waiting().catch((error: unknown) => error)
      if (wakeUp !== undefined) await simulation.clock.sleep(1_000)
      await Promise.all([wakeUp?.(), outage(simulation, afterMs)])
      return result
    })
    t.strictSame(value, expected, `the outage begins after ${afterMs} ms`)
  }
}

const LONG = { timeoutMs: 2 * OUTAGE_MS, retry: { attemptsMax: Infinity } }

t.test('a logger that throws does not keep calls, watches and leases from outlasting an outage', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ connect, clock, faults }) => {
    const fail = t.captureFn((): void => {
      throw new Error('the log is closed')
    })
    const db = connect({ logger: { debug: fail, info: fail, warn: fail, error: fail } })
    const lease = await db.lease(20)
    const watch = db.watch('k')
    await watch.started
    await clock.sleep(1_000)
    faults.crash('node-1')
    clock.timer(1_000, () => faults.heal())
    t.equal(await db.get('k'), null)
    await clock.sleep(30_000)
    await db.put('k', 'v', { lease })
    t.match(await watch[Symbol.asyncIterator]().next(), { value: { kind: 'put' } })
    t.ok(fail.calls.length > 0)
  })
})

t.test('a view whose history was compacted outlasts an outage', t =>
  outlastsOutage(
    t,
    async ({ db }) => {
      const view = db.view({ prefix: 'a/' })
      await view.next()
      await db.put('a/1', '')
      await db.compact((await db.put('a/2', '')).revision)
      return { waiting: async () => (await view.next()).value?.map(({ name }) => name) }
    },
    ['a/1', 'a/2'],
  ),
)

t.test('leaders outlasts an outage', t =>
  outlastsOutage(
    t,
    async ({ db, connect }) => {
      const { key } = await db.campaign('e', 'first', { ttl: TTL })
      const leaders = connect().leaders('e')
      await leaders.next()
      return {
        waiting: async () => (await leaders.next()).value?.text(),
        wakeUp: () => db.put(key, 'second', LONG),
      }
    },
    'second',
  ),
)

t.test('a wait at a barrier outlasts an outage', t =>
  outlastsOutage(
    t,
    async ({ db, connect }) => {
      const { key } = await db.barrier('b').hold({ ttl: TTL })
      return { waiting: () => connect().barrier('b').passed(), wakeUp: () => db.delete(key, LONG) }
    },
    undefined,
  ),
)

t.test('a wait for a lock outlasts an outage that its lease survives', t =>
  outlastsOutage(
    t,
    async ({ db, connect }) => {
      const { key } = await db.lock('l', { ttl: TTL })
      return {
        waiting: async () => (await connect().lock('l', { ttl: TTL })).signal.aborted,
        wakeUp: () => db.delete(key, LONG),
      }
    },
    false,
  ),
)

t.test('a change stream whose history was compacted outlasts an outage that its lease survives', t =>
  outlastsOutage(
    t,
    async ({ db }) => {
      const batches = db.changeStream('s', { prefix: 'a/' }, { ttl: TTL })[Symbol.asyncIterator]()
      await batches.next()
      await db.put('a/1', '')
      await db.compact((await db.put('a/2', '')).revision)
      return { waiting: async () => (await batches.next()).value?.events.map(({ entry }) => entry.name) }
    },
    ['a/1', 'a/2'],
  ),
)

for (const [server, exactlyOnce, ttl] of [
  ['with sessions, and its lease survives', true, TTL],
  ['without sessions, and its lease expires', false, 5],
] as const)
  t.test(`takes that wait for jobs outlast an outage ${server}`, t =>
    outlastsOutage(
      t,
      async ({ db, connect }) => {
        const queue = connect({ exactlyOnce }).queue('q', { ttl })
        const work = async (): Promise<string> => (await queue.take()).text()
        const jobs = ['a', 'b'].map(name => op.put(`q/jobs/${name}`, name))
        return {
          waiting: async () => (await Promise.all([work(), work()])).sort(),
          wakeUp: () => db.txn({ success: jobs }, LONG),
        }
      },
      ['a', 'b'],
    ),
  )

t.test('a take that is held up by an outage ends at once with its signal or its client', async t => {
  for (const [at, afterMs] of DELAYS_MS.entries())
    await simulate({ seed: 1, nodes: 1 }, async ({ db, connect, clock, faults }) => {
      const [worker, stop] = [connect(), new AbortController()]
      const queue = worker.queue('q')
      // The second is left waiting even if the first gets the job.
      const takes = Promise.allSettled([1, 2].map(() => queue.take({ signal: stop.signal })))
      await clock.sleep(1_000)
      clock.timer(afterMs, () => faults.crash('node-1'))
      db.put('q/jobs/a', '').catch(() => undefined)
      await clock.sleep(OUTAGE_MS)
      const stoppedAt = clock.now()
      if (at % 2 === 0) stop.abort({ code: 'enough' })
      else await worker.close()
      const codes = (await takes).flatMap(take => (take.status === 'rejected' ? [take.reason.code] : []))
      t.strictSame([...new Set(codes), clock.now()], [at % 2 === 0 ? 'enough' : 'ERR_KV_CLOSED', stoppedAt])
    })
})

t.test('a change stream outlasts an outage while it saves its position', t =>
  outlastsOutage(
    t,
    async ({ connect }) => {
      const stream = connect({ exactlyOnce: false }).changeStream('s', 'k', { ttl: TTL })
      const batch = (await stream[Symbol.asyncIterator]().next()).value!
      return { waiting: () => batch.done() }
    },
    undefined,
  ),
)

t.test('a change stream that takes over outlasts an outage', t =>
  outlastsOutage(
    t,
    async ({ db, connect, clock }) => {
      const { key } = await db.lock('s/consumer', { ttl: TTL })
      const stream = connect().changeStream('s', 'k', { ttl: TTL, begin: 'now' })
      return {
        waiting: async () => (await stream[Symbol.asyncIterator]().next()).value?.kind,
        wakeUp: async () => {
          await db.delete(key, LONG)
          await clock.sleep(OUTAGE_MS + 5_000)
          await db.put('k', '')
        },
      }
    },
    'changes',
  ),
)

const ONE_CALL_MS = 12_000

for (const [end, withinMs] of [
  ['signal', ONE_CALL_MS],
  ['loop', ONE_CALL_MS],
  ['client', 1_000],
  ['lease', TTL * 1_000],
] as const)
  t.test(`a save that is held up by an outage ends with its ${end}`, async t => {
    await simulate({ seed: 1, nodes: 1 }, async ({ db, clock, faults }) => {
      const stop = new AbortController()
      const batches = db.changeStream('s', 'k', { ttl: TTL, signal: stop.signal })[Symbol.asyncIterator]()
      const batch = (await batches.next()).value!
      // The first attempt gets no response.
      faults.isolate('node-1')
      const saving = batch.done().catch((error: unknown) => error)
      await clock.sleep(1_000)
      faults.crash('node-1')
      faults.reconnect('node-1')
      await clock.sleep(OUTAGE_MS)
      const stoppedAt = clock.now()
      if (end === 'signal') stop.abort()
      if (end === 'loop') void batches.return()
      if (end === 'client') await db.close()
      const code = {
        signal: /^ERR_KV_/,
        loop: /^ERR_KV_/,
        client: 'ERR_KV_CLOSED',
        lease: 'ERR_KV_LEASE_LOST',
      }[end]
      t.match(await saving, { code, outcome: 'unknown' })
      t.ok(clock.now() - stoppedAt <= withinMs, `${clock.now() - stoppedAt} ms`)
      await batches.return()
    })
  })

t.test('a batch can still be marked as done after the signal of its stream', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ db }) => {
    const stop = new AbortController()
    const stream = db.changeStream('s', 'k', { signal: stop.signal })
    const batch = (await stream[Symbol.asyncIterator]().next()).value!
    stop.abort()
    await batch.done()
    t.equal(await stream.position(), batch.revision)
  })
})

t.test('saves that are under way when the signal is aborted still go through', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ db }) => {
    const stop = new AbortController()
    const stream = db.changeStream('s', 'k', { signal: stop.signal })
    const batch = (await stream[Symbol.asyncIterator]().next()).value!
    const saving = batch.done()
    stop.abort()
    await saving
    t.equal(await stream.position(), batch.revision)
  })
})

t.test('a wait that begins during an outage fails like any other call', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ db, faults }) => {
    faults.crash('node-1')
    const waits: Promise<unknown>[] = [
      db.view('k').next(),
      db.leaders('e').next(),
      db.barrier('b').passed(),
      db.queue('q').take(),
    ]
    await Promise.all(waits.map(wait => t.rejects(wait, { code: 'ERR_KV_NOT_CONNECTED' })))
  })
})

t.test('a wait for a lock ends when its lease is lost', async t => {
  const outcomes = new Set<unknown>()
  for (const afterMs of DELAYS_MS) {
    await simulate({ seed: 1, nodes: 1 }, async ({ db, connect, clock, faults }) => {
      const { key } = await db.lock('l')
      const waiting = connect().lock('l', { ttl: 30 })
      await clock.sleep(1_000)
      clock.timer(afterMs, () => faults.crash('node-1'))
      db.delete(key).catch(() => undefined)
      outcomes.add(
        await waiting.then(
          () => 'acquired',
          ({ code }: KvorumError) => code,
        ),
      )
    })
  }
  t.strictSame([...outcomes], ['ERR_KV_LEASE_LOST', 'acquired'])
})

import t, { type Test } from 'tap'
import { KvorumError, type Job, type KvorumClient, type Txn, type TxnResult } from '@kvorum/client'
import { simulate } from '@kvorum/testing'

/** How workers claim jobs. */

const ONE_NODE = { seed: 1, nodes: 1 }
const LOST = new KvorumError('ERR_KV_UNAVAILABLE', 'connection dropped', { outcome: 'unknown' })
const UNSENT = new KvorumError('ERR_KV_NOT_CONNECTED', 'no connection')

const each = <Value>(count: number, make: (at: number) => Value): Value[] =>
  Array.from({ length: count }, (_, at) => make(at))
const claimsIn = async (db: KvorumClient): Promise<number> =>
  (await db.range({ prefix: 'q/taken/' })).entries.filter(({ value }) => value.length > 0).length

async function fill(db: KvorumClient, count: number): Promise<void> {
  for (let at = 0; at < count; at++) await db.queue('q').add(`${at}`)
}

type Send = () => Promise<TxnResult>

/** The client's next transactions go through these functions, one each. */
function intercept(t: Test, db: KvorumClient, ...steps: ((send: Send) => Promise<TxnResult>)[]): void {
  for (const name of ['txn', 'txnWithoutSession'] as const) {
    const original: (txn: Txn) => Promise<TxnResult> = db[name].bind(db)
    t.capture(db, name, (txn: Txn) => (steps.shift() ?? (send => send()))(() => original(txn)))
  }
}

const loseResponse = async (send: Send): Promise<never> => (await send(), Promise.reject(LOST))
const refuse = (): Promise<never> => Promise.reject(UNSENT)

t.test('a take that is aborted while it claims a job gives the job back', async t => {
  await simulate(ONE_NODE, async ({ db, connect }) => {
    await fill(db, 1)
    const enough = new AbortController()
    intercept(t, db, async send => {
      const result = await send()
      enough.abort(new Error('enough'))
      return result
    })
    await t.rejects(db.queue('q', { ttl: 600 }).take({ signal: enough.signal }), { message: 'enough' })
    t.equal((await connect().queue('q').take()).text(), '0')
  })
})

t.test('closing a queue ends the takes that are waiting', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const queue = db.queue('q')
    const ended = each(2, () => t.rejects(queue.take(), { code: 'ERR_KV_CLOSED' }))
    await clock.sleep(1_000)
    await queue.close()
    await queue.add('later')
    await Promise.all(ended)
    t.equal((await queue.take()).text(), 'later')
  })
})

t.test('a take leaves its job to others, whenever its queue is closed', async t => {
  await simulate(ONE_NODE, async ({ db, connect, clock }) => {
    const outcomes = new Set<string>()
    for (let ms = 0; !outcomes.has('taken'); ms += 0.5) {
      await fill(db, 1)
      const queue = db.queue('q', { ttl: 3_600 })
      const taking = queue.take().then(
        job => (job.signal.throwIfAborted(), 'taken'),
        (error: KvorumError) => error.code,
      )
      await clock.sleep(ms)
      await queue.close()
      outcomes.add(await taking)
      await using other = connect()
      await (await other.queue('q').take()).done()
    }
    t.same([...outcomes], ['ERR_KV_CLOSED', 'taken'])
  })
})

t.test('after a lost response a worker finds the job that it has claimed, and claims no other', async t => {
  await simulate(ONE_NODE, async ({ db, connect }) => {
    await fill(db, 3)
    const rival = connect().queue('q')
    intercept(t, db, async send => (await rival.take(), loseResponse(send)), loseResponse)
    t.equal((await db.queue('q').take()).text(), '1')
    t.equal(await claimsIn(db), 2)
  })
})

t.test('a claim that arrives after its worker has moved on has no effect', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    await fill(db, 2)
    const late: Send[] = []
    intercept(t, db, send => (late.push(send), Promise.reject(LOST)))
    t.equal((await db.queue('q').take()).text(), '0')
    await late[0]!()
    t.equal(await claimsIn(db), 1)
  })
})

t.test(
  'a take that fails after a lost response gives the job back once the server can be reached',
  async t => {
    await simulate(ONE_NODE, async ({ db, clock }) => {
      await fill(db, 2)
      const queue = db.queue('q', { ttl: 600 })
      await queue.take()
      intercept(t, db, loseResponse, refuse, refuse, refuse)
      await t.rejects(queue.take(), { code: 'ERR_KV_NOT_CONNECTED' })
      await clock.sleep(10_000)
      t.equal(await claimsIn(db), 1)
    })
  },
)

t.test('the lease of a claim that may arrive late is not used again', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    await fill(db, 2)
    intercept(t, db, loseResponse)
    const queue = db.queue('q')
    const jobs = [await queue.take(), await queue.take()]
    t.not(jobs[0]!.signal, jobs[1]!.signal)
    await queue.close()
    t.ok(jobs.every(({ signal }) => signal.aborted))
    t.equal(await db.count({ prefix: 'q/taken/' }), 0)
  })
})

t.test('a job that is deleted as it is claimed leaves no claim behind', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    await fill(db, 2)
    const oldest = { sortBy: 'create', order: 'ascending', limit: 1 } as const
    const [first] = (await db.range({ prefix: 'q/jobs/' }, oldest)).entries
    intercept(t, db, async send => {
      const result = await send()
      await db.delete(first!.key)
      return result
    })
    t.equal((await db.queue('q').take()).text(), '1')
    await clock.sleep(1_000)
    t.equal(await claimsIn(db), 1)
  })
})

t.test('a take does not return a job whose lease ran out while it was being claimed', async t => {
  await simulate(ONE_NODE, async ({ db, connect, clock, faults }) => {
    await fill(db, 2)
    intercept(t, db, async send => {
      const result = await send()
      faults.crash('node-1')
      await clock.sleep(10_000)
      faults.heal()
      await clock.sleep(10_000)
      t.equal((await connect().queue('q').take()).text(), '0')
      return result
    })
    t.equal((await db.queue('q', { ttl: 5 }).take()).text(), '1')
  })
})

t.test('a job leaves alone the claim of another worker, as after a restore', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    await fill(db, 1)
    const job = await db.queue('q').take()
    const [claim] = (await db.range({ prefix: 'q/taken/' })).entries
    await db.put(claim!.key, 'of another worker')
    await job.release()
    t.equal((await db.get(claim!.key))?.text(), 'of another worker')
    await t.rejects(job.done(), { code: 'ERR_KV_LOCK_LOST' })
  })
})

t.test('a take gets a job that was released before it, whatever earlier takes have found', async t => {
  await simulate(ONE_NODE, async ({ db, connect }) => {
    await fill(db, 5)
    const held = await connect().queue('q').take()
    const queue = db.queue('q')
    t.equal((await queue.take()).text(), '1')
    await held.release()
    t.equal((await queue.take()).text(), '0')
  })
})

t.test('the widest claim is not nested too deeply, even under a lock', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    await fill(db, 80)
    const fenced = db.fenced(await db.lock('l'))
    const jobs = await Promise.all(each(40, () => fenced.queue('q').take()))
    t.equal(new Set(jobs.map(job => job.text())).size, 40)
  })
})

for (const [seed, exactlyOnce] of each(4, at => [at + 1, at % 2 === 0] as const))
  t.test(`with lost messages every job is done, by one worker at a time (seed ${seed})`, async t => {
    await simulate({ seed }, async ({ db, connect, clock, faults }) => {
      const count = 150
      await fill(db, count)
      const holders = new Map<string, Job>()
      const shared: string[] = []
      const over = new AbortController()
      const finish = async (job: Job): Promise<void> => {
        if (holders.get(job.text())?.signal.aborted === false) shared.push(job.text())
        holders.set(job.text(), job)
        await clock.sleep(20 * clock.random())
        holders.delete(job.text())
        await (clock.random() < 0.2 ? job.release() : job.done().catch(() => job.release()))
      }
      faults.lossChance = 0.02
      const workers = each(4, () => connect({ exactlyOnce }).queue('q')).flatMap(queue =>
        each(3, async () => {
          while (!over.signal.aborted)
            await queue
              .take({ signal: over.signal })
              .then(finish)
              .catch(() => clock.sleep(50))
        }),
      )
      const until = clock.now() + 120_000
      while (
        clock.now() < until &&
        (await db
          .queue('q')
          .size()
          .catch(() => count)) > 0
      )
        await clock.sleep(200)
      faults.lossChance = 0
      over.abort()
      await Promise.all(workers)
      t.equal(await db.queue('q').size(), 0)
      t.same(shared, [])
    })
  })

t.test('a release that is refused for good is given up once its lease is left to expire', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const lock = await db.lock('l')
    const fenced = db.fenced(lock)
    const queue = fenced.queue('q')
    await queue.add('job')
    const job = await queue.take()
    await lock.release()
    await t.rejects(job.release(), { code: 'ERR_KV_LOCK_LOST' })
    await clock.sleep(30_000)
    t.equal(await claimsIn(db), 0)
    const sent = t.capture(fenced, 'txn', () => Promise.reject(UNSENT))
    await clock.sleep(30_000)
    t.equal(sent().length, 0)
  })
})

t.test('a release outlasts a long outage', async t => {
  await simulate(ONE_NODE, async ({ db, clock, faults }) => {
    await fill(db, 1)
    const job = await db.queue('q', { ttl: 300 }).take()
    faults.crash('node-1')
    await t.rejects(job.release())
    await clock.sleep(30_000)
    faults.heal()
    await clock.sleep(20_000)
    t.equal(await claimsIn(db), 0)
  })
})

t.test('a release does not wait for a cluster that has lost its majority', async t => {
  await simulate({ seed: 1 }, async ({ db, clock, faults }) => {
    await fill(db, 1)
    const job = await db.queue('q', { ttl: 300 }).take()
    faults.crash('node-2')
    faults.crash('node-3')
    await t.rejects(Promise.race([job.release(), clock.sleep(60_000)]), { code: 'ERR_KV_DEADLINE_EXCEEDED' })
    faults.heal()
    await clock.sleep(20_000)
    t.equal(await claimsIn(db), 0)
  })
})

t.test('a job that is done or released needs no server at the end of its block', async t => {
  await simulate(ONE_NODE, async ({ db, faults }) => {
    await fill(db, 2)
    const queue = db.queue('q')
    const [done, released] = [await queue.take(), await queue.take()]
    await done.done()
    await released.release()
    faults.crash('node-1')
    await t.resolves(done[Symbol.asyncDispose]())
    await t.resolves(released[Symbol.asyncDispose]())
  })
})

t.test('done refuses an option that it would ignore', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    await fill(db, 1)
    const job = await db.queue('q').take()
    await t.rejects(job.done({ timeoutMs: 100 } as never), { code: 'ERR_KV_INVALID_ARGUMENT' })
  })
})

t.test('a release whose response is lost is sent again', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    await fill(db, 1)
    const job = await db.queue('q').take()
    intercept(t, db, loseResponse)
    await t.resolves(job.release())
  })
})

t.test('the widest claim is not nested too deeply under several locks', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const outer = db.fenced(await db.lock('l')).namespace('a/')
    const inner = outer.fenced(await outer.lock('l')).namespace('b/')
    for (let job = 0; job < 40; job++) await inner.queue('q').add(`${job}`)
    const jobs = await Promise.all(each(20, () => inner.queue('q').take()))
    t.equal(new Set(jobs.map(job => job.text())).size, 20)
  })
})

import t from 'tap'
import { op, type Entry, type Job, type Queue, type Transaction } from '@kvorum/client'
import { simulate } from '@kvorum/testing'

/** Many users of one recipe at the same time. */

const ONE_NODE = { seed: 1, nodes: 1 }

const each = <Value>(count: number, make: (at: number) => Value): Value[] =>
  Array.from({ length: count }, (_, at) => make(at))
const namesOf = (jobs: readonly Job[]): string[] => jobs.map(job => job.text())

async function add(queue: Queue, count: number): Promise<string[]> {
  const names = each(count, String)
  for (const name of names) await queue.add(name)
  return names
}

t.test('takes of one queue object do not compete, and get their jobs in order', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const queue = db.queue('q')
    const names = await add(queue, 30)
    const claims = t.capture(db, 'txnWithoutSession', db.txnWithoutSession.bind(db))
    const ranges = t.capture(db, 'range', db.range.bind(db))
    t.same(namesOf(await Promise.all(each(30, () => queue.take()))), names)
    t.equal(claims().length, 30)
    const searches = ranges().map(({ args }) => args[1]?.keysOnly)
    t.same(searches, [true, true], 'they share one search, which fetches no values')
  })
})

t.test('a take can be aborted anywhere in the line, and closing the client ends the rest', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const queue = db.queue('q')
    const controllers = each(6, () => new AbortController())
    const takes = controllers.map(({ signal }) =>
      queue.take({ signal }).then(
        job => job.text(),
        (error: unknown) => error,
      ),
    )
    await clock.sleep(100)
    for (const at of [2, 0]) {
      controllers[at]!.abort(new Error('enough'))
      t.match(await takes[at], { message: 'enough' })
    }
    await add(queue, 2)
    t.same([await takes[1], await takes[3]], ['0', '1'])
    await db.close()
    t.match(
      await Promise.all(takes.slice(4)),
      each(2, () => ({ code: 'ERR_KV_CLOSED' })),
    )
  })
})

t.test('many workers need few attempts for each job', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    const names = await add(db.queue('q'), 100)
    const claims = t.capture(db, 'txnWithoutSession', db.txnWithoutSession.bind(db))
    const jobs = await Promise.all(each(100, () => db.queue('q').take()))
    t.same(namesOf(jobs).sort(), names.sort())
    const { length } = claims()
    t.ok(length < 100 * 5, `${length} claims`)
  })
})

t.test('an idle worker sleeps through finished jobs, and wakes for one whose worker has gone', async t => {
  await simulate(ONE_NODE, async ({ db, connect, clock }) => {
    const other = connect().queue('q')
    await add(other, 2)
    const [first] = await Promise.all([other.take(), other.take()])
    const waiting = db.queue('q').take()
    await clock.sleep(100)
    const ranges = t.capture(db, 'range', db.range.bind(db))
    await first.done()
    await clock.sleep(100)
    t.equal(ranges().length, 0)
    await other.close()
    t.equal((await waiting).text(), '1')
  })
})

t.test('workers that have been idle for long do not pause for long', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    let taken = 0
    const takes = each(10, () =>
      db
        .queue('q')
        .take()
        .then(() => taken++),
    )
    for (const count of [1, 1, 1, 1, 1, 1, 4]) {
      await clock.sleep(5_000)
      await add(db.queue('q'), count)
    }
    await clock.sleep(300)
    t.equal(taken, 10)
    await Promise.all(takes)
  })
})

t.test('in an outage, takes do not fail one after the other', async t => {
  await simulate(ONE_NODE, async ({ db, clock, faults }) => {
    const queue = db.queue('q')
    faults.crash('node-1')
    const begun = clock.now()
    await Promise.all(each(20, () => t.rejects(queue.take())))
    t.ok(clock.now() - begun < 30_000)
  })
})

t.test('in a long line for a lock, only the first waiters of a client read and watch', async t => {
  await simulate(ONE_NODE, async ({ db, clock, connect }) => {
    const other = connect()
    const first = await other.lock('l')
    const reads = t.capture(db, 'range', db.range.bind(db))
    const controllers = each(40, () => new AbortController())
    const held: number[] = []
    const takes = controllers.map(async ({ signal }, at) => {
      await clock.sleep(50 * at)
      await using lock = await (at % 4 === 0 ? other : db).lock('l', { signal })
      held.push(lock.revision)
    })
    const ended = Promise.allSettled(takes)
    await clock.sleep(3_000)
    t.equal(reads().length, 4)
    // All that are watching, and one that is not.
    for (const at of [1, 2, 3, 5, 30]) controllers[at]!.abort(new Error('enough'))
    await db.delete((await db.range({ prefix: 'l/' }, { sortBy: 'create' })).entries.at(-2)!.key)
    await first.release()
    const failures = (await ended).flatMap(end => (end.status === 'rejected' ? [String(end.reason)] : []))
    t.match(failures, [...each(5, () => /enough/), /deleted by somebody else/])
    t.equal(held.length, 34)
    t.same(
      held,
      held.toSorted((a, b) => a - b),
    )
  })
})

t.test('a long line for a semaphore fills all its places and no more, with few reads', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const ranges = t.capture(db, 'range', db.range.bind(db))
    const watches = t.capture(db, 'watchAfterRead', db.watchAfterRead.bind(db))
    const holders = { now: 0, most: 0 }
    const hold = async (at: number): Promise<void> => {
      const place = await db.semaphore('s', 10)
      holders.most = Math.max(holders.most, ++holders.now)
      await clock.sleep(at % 25 === 0 ? 3_000 : 200 * clock.random())
      holders.now--
      await place.release()
    }
    await Promise.all(each(100, hold))
    t.equal(holders.most, 10)
    const { length } = ranges()
    t.ok(length < 100 * 4, `${length} reads`)
    t.ok(watches().length < 10, 'the waiters share a watch')
  })
})

t.test(
  'waiters for a semaphore outlast the one that began their watch, and end with their client',
  async t => {
    await simulate(ONE_NODE, async ({ db, connect, clock }) => {
      const other = connect()
      const [held] = [await other.semaphore('s', 2), await other.semaphore('s', 2)]
      const enough = new AbortController()
      const aborted = t.rejects(db.semaphore('s', 2, { signal: enough.signal }), { message: 'enough' })
      await clock.sleep(100)
      const next = db.semaphore('s', 2)
      await clock.sleep(100)
      const closed = each(2, () => t.rejects(db.semaphore('s', 2), { code: 'ERR_KV_CLOSED' }))
      enough.abort(new Error('enough'))
      await aborted
      await held.release()
      await next
      await db.close()
      await Promise.all(closed)
    })
  },
)

const increment = async (tx: Transaction, key = 'n'): Promise<number> => {
  const next = Number((await tx.get(key))?.text() ?? 0) + 1
  tx.put(key, `${next}`)
  return next
}

t.test('transactions of one client that change the same key retry in turn', async t => {
  await simulate(ONE_NODE, async ({ db }) => {
    let runs = 0
    const count = async (at: number): Promise<number> =>
      db.transact(async tx => (runs++, await increment(tx, `own/${at}`), increment(tx)))
    t.equal(new Set(await Promise.all(each(100, count))).size, 100)
    t.ok(runs < 210, `${runs} runs`)
  })
})

t.test('a retry that hangs holds up the others for a second at most, and they can be aborted', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    /** Its first run meets a conflict. */
    const retried = (retry: () => unknown, options = {}): Promise<number> => {
      let runs = 0
      return db.transact(async tx => {
        const next = await increment(tx)
        await (++runs === 1 ? db.put('n', '0') : retry())
        return next
      }, options)
    }
    const started: string[] = []
    const hanging = retried(() => started.push('hanging') > 1 || clock.sleep(60_000))
    await clock.sleep(100)
    const enough = new AbortController()
    const aborted = retried(() => started.push('aborted'), { signal: enough.signal })
    await clock.sleep(100)
    const others = each(20, () => retried(() => started.push('other')))
    await clock.sleep(500)
    enough.abort(new Error('enough'))
    await t.rejects(aborted, { message: 'enough' })
    await clock.sleep(100)
    t.same(started, ['hanging'])
    const begun = clock.now()
    await Promise.all(others)
    t.ok(clock.now() - begun < 1_000)
    t.equal(await hanging, 21)
  })
})

t.test('a view equals a fresh read after every revision, and leaves earlier lists alone', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    const view = db.view({ prefix: 'v' })
    let list = (await view.next()).value!
    for (let round = 0; round < 60; round++) {
      const keys = new Set(each(1 + (round % 7), () => `v${Math.floor(clock.random() * 20)}`))
      const success = [...keys].map(key => (clock.random() < 0.6 ? op.put(key, `${round}`) : op.delete(key)))
      await db.txn({ success: [...success, op.put('v5x', '')] })
      // JavaScript callers may reorder what they get.
      const [earlier, copy] = [(list as Entry[]).reverse(), [...list]]
      list = (await view.next()).value!
      t.same([list, earlier], [(await db.range({ prefix: 'v' })).entries, copy])
    }
    await view.return()
  })
})

import t from 'tap'
import type { Job, Queue } from '@kvorum/client'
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
    const claims = t.capture(db, 'txn', db.txn.bind(db))
    const ranges = t.capture(db, 'range', db.range.bind(db))
    t.same(namesOf(await Promise.all(each(30, () => queue.take()))), names)
    t.equal(claims().length, 30)
    t.match(ranges().at(-1)!.args[1], { keysOnly: true }, 'the values of taken jobs are not fetched')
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
    const claims = t.capture(db, 'txn', db.txn.bind(db))
    const jobs = await Promise.all(each(100, () => db.queue('q').take()))
    t.same(namesOf(jobs).sort(), names.sort())
    const { length } = claims()
    t.ok(length < 100 * 15, `${length} claims`)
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

t.test('slow transactions on one key spread out', async t => {
  await simulate(ONE_NODE, async ({ db, clock }) => {
    let attempts = 0
    const increment = (): Promise<void> =>
      db.transact(async tx => {
        attempts++
        const count = Number((await tx.get('n'))?.text() ?? 0)
        await clock.sleep(100)
        tx.put('n', String(count + 1))
      })
    await Promise.all(each(100, increment))
    t.equal((await db.get('n'))!.text(), '100')
    t.ok(attempts < 100 * 15, `${attempts} attempts`)
  })
})

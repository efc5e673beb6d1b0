import t from 'tap'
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

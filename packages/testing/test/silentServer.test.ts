import t from 'tap'
import { simulate } from '@kvorum/testing'

for (const server of ['node-1', 'node-2', 'node-3']) {
  t.test(`watches leave ${server} once other calls have found that it hangs`, async t => {
    await simulate({ seed: 1 }, async ({ db, clock, faults }) => {
      // With a session, a write is repeated elsewhere.
      await db.put('other', '')
      // One at each server.
      const watches = [0, 1, 2].map(() => db.watch('k'))
      const seen = watches.map(watch => {
        const values: string[] = []
        void (async () => {
          for await (const { entry } of watch) values.push(entry.text())
        })()
        return values
      })
      await Promise.all(watches.map(({ started }) => started))
      faults.pause(server)
      await db.put('k', 'during')
      const reads: Promise<unknown>[] = []
      for (let round = 0; round < 40; round++) {
        reads.push(db.get('other'))
        await clock.sleep(200)
      }
      await db.put('k', 'after')
      await Promise.all([...reads, clock.sleep(200)])
      for (const values of seen) t.same(values, ['during', 'after'])
    })
  })
}

t.test('locks are taken soon, whichever server hangs, and no spare lease stays', async t => {
  for (const server of ['node-1', 'node-2', 'node-3']) {
    await simulate({ seed: 1 }, async ({ db, clock, faults }) => {
      await db.put('other', '')
      const leases = (await db.leases()).length
      faults.pause(server)
      const before = clock.now()
      await Promise.all(['a', 'b', 'c'].map(name => db.lock(name)))
      t.ok(clock.now() - before < 5_000, `${server}, in simulated time`)
      faults.resume(server)
      await clock.sleep(30_000)
      t.equal((await db.leases()).length, leases + 3)
    })
  }
})

t.test('a lock is released soon, whichever server hangs', async t => {
  for (const server of ['node-1', 'node-2', 'node-3']) {
    await simulate({ seed: 1 }, async ({ db, clock, faults }) => {
      const lock = await db.lock('l', { ttl: 60 })
      faults.pause(server)
      const before = clock.now()
      await lock.release()
      t.ok(clock.now() - before < 3_000, `${server}, in simulated time`)
      t.equal(await db.count({ prefix: 'l/' }), 0)
    })
  }
})

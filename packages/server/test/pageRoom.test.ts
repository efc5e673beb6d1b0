import { mock } from 'node:test'
import t from 'tap'
import { PageRoom } from '#src/edge/pageRoom.js'

t.test('a page that waits for a shard gives up its turn, and only once', async t => {
  mock.timers.enable({ apis: ['setTimeout'] })
  t.teardown(() => mock.timers.reset())
  const room = new PageRoom({ atOnceMax: 1, bytesMax: 1, idleMs: 1 })
  const begun: (() => void)[] = []
  const reads = [1, 2, 3].map(() => room.inTurn(() => new Promise<void>(resolve => begun.push(resolve))))
  t.equal(begun.length, 1)
  mock.timers.tick(500)
  await Promise.resolve()
  t.equal(begun.length, 2)
  begun[0]!()
  await reads[0]
  t.equal(begun.length, 2)
})

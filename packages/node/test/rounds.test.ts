import { setImmediate as socketsRead } from 'node:timers/promises'
import t from 'tap'
import { Rounds } from '#src/driver/rounds.js'

const tick = (): Promise<void> => new Promise(resolve => process.nextTick(resolve))

t.test('only the first round after a sleep begins before the sockets are read', async t => {
  let [begun, idleMs] = [0, 1]
  const rounds = new Rounds(
    () => begun++,
    () => idleMs,
  )
  rounds.soon()
  rounds.soon()
  t.equal(begun, 0, 'never within the call')
  await tick()
  t.equal(begun, 1)
  rounds.soon()
  await tick()
  t.equal(begun, 1)
  await socketsRead()
  t.equal(begun, 2)
  idleMs++
  rounds.soon()
  await tick()
  t.equal(begun, 3)
})

t.test('a canceled round does not begin', async t => {
  for (const plan of ['soon', 'afterSockets'] as const) {
    let begun = 0
    const rounds = new Rounds(
      () => begun++,
      () => 1,
    )
    rounds[plan]()
    t.ok(rounds.isPlanned)
    rounds.cancel()
    await socketsRead()
    t.equal(begun, 0, plan)
  }
})

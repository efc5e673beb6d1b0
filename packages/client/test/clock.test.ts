import t from 'tap'
import { systemClock } from '@kvorum/client'
import { TIMER_MAX_MS } from '#src/clock.js'

t.test('a timer may be longer than those of Node.js', async t => {
  const real = { setTimeout, clearTimeout }
  const timers: { readonly act: () => void; readonly ms: number }[] = []
  const cleared: number[] = []
  let rung = 0
  Object.assign(globalThis, {
    setTimeout: (act: () => void, ms: number): number => timers.push({ act, ms }),
    clearTimeout: (id: number): void => void cleared.push(id),
  })
  try {
    systemClock.timer(TIMER_MAX_MS + 5, () => rung++)
    for (const { act } of timers) act()
    const cancel = systemClock.timer(Infinity, () => rung++)
    timers.at(-1)!.act()
    cancel()
  } finally {
    Object.assign(globalThis, real)
  }
  t.same(
    timers.map(({ ms }) => ms),
    [TIMER_MAX_MS, 5, TIMER_MAX_MS, TIMER_MAX_MS],
  )
  t.equal(rung, 1)
  t.same(cleared, [4], 'the part that is running is canceled')
})

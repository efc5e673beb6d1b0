import { getEventListeners } from 'node:events'
import t from 'tap'
import { systemClock } from '@kvorum/client'
import { sleep, TIMER_MAX_MS } from '#src/clock.js'
import { ManualClock } from './manualClock.js'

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

t.test('pauses share one listener on their signal, since each further one is slower to add', async t => {
  const clock = new ManualClock()
  const closing = new AbortController()
  const listeners = (): number => getEventListeners(closing.signal, 'abort').length
  const first = sleep(clock, 1, closing.signal)
  clock.advance(1)
  await first
  t.equal(listeners(), 0)
  const pauses = Promise.allSettled([1, 2, 3].map(ms => sleep(clock, ms, closing.signal)))
  t.equal(listeners(), 1)
  clock.advance(1)
  closing.abort('closed')
  t.match(await pauses, [{ status: 'fulfilled' }, { reason: 'closed' }, { reason: 'closed' }])
  t.equal(clock.pending, 0)
})

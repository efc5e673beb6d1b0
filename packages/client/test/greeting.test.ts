import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers'
import { setImmediate as nextRound } from 'node:timers/promises'
import t from 'tap'
import { Greeting } from '#src/pipe/greeting.js'

const timersSet = t.capture(timers, 'setTimeout', () => ({}))
syncBuiltinESMExports()

/** The calls start together, each with so much time left. */
async function waitIn(greeting: Greeting, leftMs: readonly number[]): Promise<unknown> {
  timersSet()
  for (const ms of leftMs) void greeting.wait(ms)
  await nextRound()
  return timersSet()[0]?.args.at(1)
}

const waitOf = (leftMs: readonly number[], greeting = new Greeting()): Promise<unknown> =>
  waitIn(greeting, leftMs).finally(greeting.end)

const patient = (calls: number): number[] => Array.from({ length: calls }, () => Infinity)

t.test('the wait is as long as sending the calls one by one would take, within limits', async t => {
  t.equal(await waitOf(patient(10)), 5)
  t.equal(await waitOf(patient(10_000)), 250)
  t.equal(await waitOf([...patient(10_000), 100]), 50)
})

t.test('calls that wait for other streams count too', async t => {
  const other = new Greeting()
  await waitIn(other, patient(90))
  t.equal(await waitOf(patient(10)), 50)
  other.end()
  other.end()
  t.equal(await waitOf(patient(10)), 5)
})

t.test('a later call joins the wait only if it has the time', async t => {
  const greeting = new Greeting()
  await waitIn(greeting, patient(100))
  t.equal(greeting.wait(99), null)
  const joined = greeting.wait(100)
  t.not(joined, null)
  greeting.end()
  await joined
  t.equal(greeting.wait(Infinity), null)
})

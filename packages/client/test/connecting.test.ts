import { connectivityState } from '@grpc/grpc-js'
import t from 'tap'
import type { Target } from '#src/endpoint.js'
import { Endpoints } from '#src/endpoints.js'
import { KvorumError } from '#src/error.js'
import { Standing } from '#src/servers/standing.js'
import { ManualClock } from './manualClock.js'

const { CONNECTING, READY } = connectivityState

/** A server that is connected after `ms`. */
function connectedAfter(clock: ManualClock, address: string, ms: number): Target {
  const at = clock.now() + ms
  const standing = new Standing(clock)
  return {
    address,
    standing,
    get state() {
      return clock.now() >= at ? READY : CONNECTING
    },
    avoid: () => standing.failed(),
    ready: timeoutMs =>
      new Promise(resolve => {
        const left = Math.max(at - clock.now(), 0)
        clock.timer(Math.min(left, timeoutMs), () => resolve(left <= timeoutMs ? null : 'no connection'))
      }),
  } as Target
}

/** They prefer the first server listed. */
const endpointsOf = (clock: ManualClock, all: readonly Target[]): Endpoints =>
  new Endpoints(all, {
    clock,
    connectTimeoutMs: 2_000,
    pick: among => all.find(each => among.includes(each))!,
    discovery: null,
    open: () => all[0]!,
    weigh: () => undefined,
  })

async function acquired(clock: ManualClock, all: readonly Target[]): Promise<string> {
  const target = Promise.resolve(endpointsOf(clock, all).acquire())
  for (let step = 0; step < 50; step++) {
    clock.advance(50)
    await new Promise(setImmediate)
  }
  return (await target).address
}

t.test('another server will do if the chosen one takes long to connect', async t => {
  for (const [ms, expected] of [
    [100, 'chosen'],
    [1_000, 'other'],
    [Infinity, 'other'],
  ] as const) {
    const clock = new ManualClock()
    const chosen = connectedAfter(clock, 'chosen', ms)
    t.equal(await acquired(clock, [chosen, connectedAfter(clock, 'other', 50)]), expected)
    t.equal(chosen.standing.avoided, expected === 'other')
  }
})

t.test('but not one that has just failed, although it is still connected', async t => {
  const clock = new ManualClock()
  const failed = connectedAfter(clock, 'failed', 0)
  failed.avoid()
  t.equal(await acquired(clock, [connectedAfter(clock, 'chosen', 400), failed]), 'chosen')
})

t.test('watches stay with a silent server that reports no progress', async t => {
  for (const hidesProgress of [true, false]) {
    const clock = new ManualClock()
    const silent = connectedAfter(clock, 'silent', 0)
    const endpoints = endpointsOf(clock, [silent, connectedAfter(clock, 'well', 0)])
    endpoints.ask = () => Promise.reject(new KvorumError('ERR_KV_DEADLINE_EXCEEDED', 'no answer'))
    let isMoved = false
    silent.standing.watches.add({ abort: () => (isMoved = true) })
    silent.standing.hidesProgress = hidesProgress
    silent.avoid()
    clock.advance(2_000)
    await endpoints.acquire()
    await new Promise(setImmediate)
    t.equal(isMoved, !hidesProgress)
  }
})

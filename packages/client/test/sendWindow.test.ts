import { setImmediate as nextRound } from 'node:timers/promises'
import { LIMITS } from '@kvorum/model'
import t from 'tap'
import type { PendingCall } from '#src/pendingCalls.js'
import { SendWindow } from '#src/sendWindow.js'
import { ManualClock } from './manualClock.js'

const newCall = (): PendingCall => ({ aborted: null, cancel: null, mayHaveEffect: false })

t.test('large requests wait in order, and one that gives up is never sent', async t => {
  const clock = new ManualClock()
  const window = new SendWindow(clock)
  const sent = new Map<string, { resolve: () => void; reject: (error: Error) => void }>()
  const send = (name: string, waitMs = 1_000, call = newCall()): Promise<void> =>
    window.run(
      LIMITS.uploadsBytesMax / 2,
      call,
      waitMs,
      () => new Promise((resolve, reject) => sent.set(name, { resolve, reject })),
    )
  const cancelled = newCall()
  const [, b, c, d] = [send('a'), send('b'), send('c', 10), send('d', 1_000, cancelled), send('e'), send('f')]
  clock.advance(10)
  await t.rejects(c, { code: 'ERR_KV_DEADLINE_EXCEEDED', outcome: 'notApplied' })
  cancelled.cancel!()
  await t.rejects(d)
  t.equal([...sent.keys()].join(''), 'ab')
  sent.get('a')!.resolve()
  await nextRound()
  t.equal([...sent.keys()].join(''), 'abe')
  sent.get('b')!.reject(new Error('lost'))
  await t.rejects(b, /lost/)
  t.equal([...sent.keys()].join(''), 'abef')
  for (const name of 'ghi') void send(name, Infinity)
  clock.advance(LIMITS.slowUploadMs)
  sent.get('e')!.resolve()
  await nextRound()
  t.equal([...sent.keys()].join(''), 'abefgh', 'slow ones make room, but only once')
})

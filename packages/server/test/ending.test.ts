import t, { type Test } from 'tap'
import { SILENT, type RunningServer } from '@kvorum/server'
import { Ending } from '#src/ending.js'

/** What a server does to its process after a fatal error, if its disk has been at work for so long. */
function afterFatal(t: Test, diskWaitMs: number): string[] {
  const done: string[] = []
  t.capture(process, 'kill', (_pid: number, signal: string) => done.push(signal))
  t.capture(process, 'exit', (status: number) => done.push(`status ${status}`))
  const error = (_facts: object, text: string): void => void done.push(text)
  const ending = new Ending({ ...SILENT, error, flush: () => undefined, say: () => undefined })
  ending.serves({ diskWaitMs: () => diskWaitMs } as RunningServer)
  ending.fatal('it was refused')
  return done
}

t.test('a server whose disk is only slow exits with its status', async t => {
  t.strictSame(afterFatal(t, 3_000), ['status 1'])
})

t.test('a server whose disk hangs kills itself, and says why', async t => {
  t.strictSame(afterFatal(t, 20_000).slice(0, 2), [
    'the disk is not responding, so this process is killing itself',
    'SIGKILL',
  ])
})

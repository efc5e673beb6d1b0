import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Test } from 'tap'
import type { ServerProcess } from './serverProcess.js'

/** Each write of the process to a file takes so much longer. */
export function slowDisk(t: Test, { pid }: ServerProcess, ms: number): () => Promise<void> {
  const calls = 'pwrite64,pwritev'
  const strace = spawn(
    'strace',
    [
      '-f',
      '-q',
      '-p',
      String(pid),
      '-o',
      '/dev/null',
      '-e',
      `trace=${calls}`,
      '-e',
      `inject=${calls}:delay_enter=${ms * 1_000}`,
    ],
    { stdio: 'ignore' },
  )
  const stop = async (): Promise<void> => {
    const ended = once(strace, 'exit')
    if (strace.kill('SIGINT')) await ended
  }
  t.teardown(stop)
  return stop
}

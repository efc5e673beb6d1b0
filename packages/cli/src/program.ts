import { spawn, type ChildProcess } from 'node:child_process'
import type { Environment, ProgramFailure } from './io.js'

/** See Io.runProgram. */
export function runProgram(
  command: readonly string[],
  variables: Environment,
  stop?: AbortSignal,
): Promise<ProgramFailure | null> {
  if (stop?.aborted === true)
    return Promise.resolve({ reason: 'was not started, because kvorum was asked to stop', status: 1 })
  let child: ChildProcess | undefined
  const restoreSignals = stop === undefined ? undefined : passSignals(signal => void child?.kill(signal))
  return new Promise<ProgramFailure | null>(resolve => {
    const notStarted = (error: unknown): void => {
      const { code = 'unknown error' } = error as NodeJS.ErrnoException
      resolve({ reason: `cannot be started (${code}${REASONS[code] ?? ''})`, status: 1 })
    }
    try {
      child = spawn(command[0]!, command.slice(1), {
        env: { ...process.env, ...variables },
        stdio: ['ignore', 'inherit', 'inherit'],
      })
      child.on('error', error => {
        // Otherwise a signal could not be sent, and the program still runs.
        if (child?.pid === undefined) notStarted(error)
      })
      child.on('exit', (status, signal) => {
        if (status === 0) return resolve(null)
        const reason = signal === null ? `ended with status ${status}` : `was killed by ${signal}`
        return resolve({ reason, status: status ?? 1 })
      })
    } catch (error) {
      notStarted(error)
    }
  }).finally(restoreSignals)
}

/** Returns the function that ends it. */
function passSignals(pass: (signal: NodeJS.Signals) => void): () => void {
  const ignore = (): void => undefined
  process.on('SIGTERM', pass).on('SIGHUP', pass).on('SIGINT', ignore)
  return () => void process.off('SIGTERM', pass).off('SIGHUP', pass).off('SIGINT', ignore)
}

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: ': the program does not exist',
  E2BIG: ': the key or the value is too large for an environment variable',
}

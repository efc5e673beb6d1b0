import { LIMITS, type Millis } from '@kvorum/model'
import type { NodeLogger } from './ports.js'

/** A member with wrong settings dials several times a second, for as long as it runs. */
const REPEAT_MS = 60_000

/** The result is true for each key once a minute. */
export function createRepeatFilter(now: () => Millis): (key: string) => boolean {
  const passedAt = new Map<string, Millis>()
  return key => {
    if (now() - (passedAt.get(key) ?? -Infinity) < REPEAT_MS) return false
    if (passedAt.size >= LIMITS.strangerProblemsMax) passedAt.clear()
    passedAt.set(key, now())
    return true
  }
}

/** Logs rejected peer connections: each problem of a host once a minute. `remote` is `host:port`. */
export function createStrangerLog(
  logger: Pick<NodeLogger, 'warn'>,
  now: () => Millis,
): (remote: string, problem: string) => void {
  const isDue = createRepeatFilter(now)
  return (remote, problem) => {
    const key = `${remote.replace(/:\d+$/, '')} ${problem}`
    if (isDue(key)) logger.warn({ remote, problem }, 'A peer connection was rejected')
  }
}

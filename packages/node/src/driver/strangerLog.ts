import { LIMITS, type Millis } from '@kvorum/model'
import type { NodeLogger } from './ports.js'

/** A member with wrong settings dials several times a second, for as long as it runs. */
const REPEAT_MS = 60_000

/** Logs rejected peer connections: each problem of a host once a minute. `remote` is `host:port`. */
export function createStrangerLog(
  logger: Pick<NodeLogger, 'warn'>,
  now: () => Millis,
): (remote: string, problem: string) => void {
  const loggedAt = new Map<string, Millis>()
  return (remote, problem) => {
    const key = `${remote.replace(/:\d+$/, '')} ${problem}`
    if (now() - (loggedAt.get(key) ?? -Infinity) < REPEAT_MS) return
    if (loggedAt.size >= LIMITS.strangerProblemsMax) loggedAt.clear()
    loggedAt.set(key, now())
    logger.warn({ remote, problem }, 'A peer connection was rejected')
  }
}

import type { ServiceHealth, ServiceInstance } from '@kvorum/model'
import type { Outcome } from './runCheck.js'

/** What a check comes to. */
export interface Verdict {
  /** Checks in a row that have failed by now. */
  readonly failures: number
  /** What is to be written; null: nothing has changed. */
  readonly health: ServiceHealth | null
  /** It has been unhealthy for as long as it may be. */
  readonly isDead: boolean
}

const REASON_MAX = 200

/** `failures`: in a row, as this member has seen them; `now` in seconds. */
export function verdictOn(
  { check, health }: ServiceInstance,
  failures: number,
  outcome: Outcome,
  now: number,
): Verdict {
  if (outcome === null) {
    const isNews = health?.state !== 'healthy'
    return { failures: 0, health: isNews ? { state: 'healthy', since: now } : null, isDead: false }
  }
  const failed = failures + 1
  const isEnough = check !== undefined && failed >= check.failures
  if (!isEnough) return { failures: failed, health: null, isDead: false }
  if (health?.state !== 'unhealthy') {
    const reason = outcome.slice(0, REASON_MAX)
    return { failures: failed, health: { state: 'unhealthy', since: now, reason }, isDead: false }
  }
  const isDead = check.deregisterAfter > 0 && now - health.since >= check.deregisterAfter
  return { failures: failed, health: null, isDead }
}

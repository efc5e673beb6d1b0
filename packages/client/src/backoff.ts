/** How failed attempts are retried: capped exponential back-off with full jitter. */
export interface RetryPolicy {
  /** Maximum number of attempts, including the first; 1 disables retries. A write in a session, or a call whose token keeps being outdated, may get more. Default: 10. */
  readonly attemptsMax: number
  /** Upper bound of the delay before the first retry, in milliseconds. It doubles with each retry. Default: 50. */
  readonly initialMs: number
  /** Upper bound of any delay, in milliseconds. Default: 1000. */
  readonly maxMs: number
}

export const RETRY_DEFAULT: RetryPolicy = { attemptsMax: 10, initialMs: 50, maxMs: 1_000 }

/** The delay after `failures` consecutive failures, which must be at least 1. */
export function backoffMs(policy: RetryPolicy, failures: number, random: number): number {
  const ceiling = Math.min(policy.maxMs, policy.initialMs * 2 ** Math.min(failures - 1, 30))
  return ceiling * random
}

import { KvorumError } from 'kvorum'

/** Several responses in a row can be lost during a leader change or a network failure. */
const ATTEMPTS_MAX = 5

/**
 * Retries a write that may already have been applied. Use it only for idempotent writes, such as setting a value that
 * does not depend on the previous one. The client cannot tell whether a write is idempotent, so it retries only when
 * there is no risk of applying it twice.
 */
export async function repeated<Result>(write: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await write()
    } catch (error) {
      if (!(error instanceof KvorumError) || !error.indeterminate || attempt === ATTEMPTS_MAX) throw error
    }
  }
}

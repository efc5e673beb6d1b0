import { KvorumError } from 'kvorum'

/** Several responses in a row can be lost during a leader change or a network failure. */
const ATTEMPTS_MAX = 5

/**
 * Retries a write that may already have been applied. Use it only for idempotent writes, such as setting a value that
 * does not depend on the previous one. The client cannot tell whether a write is idempotent, so it retries only when
 * there is no risk of applying it twice. If the write could undo a newer one by arriving late, use `Writer`.
 */
export async function repeated<Result>(write: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await write()
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error
      if (!error.indeterminate) throw attempt === 1 ? error : inDoubt(error)
      if (attempt === ATTEMPTS_MAX) throw error
    }
  }
}

/** The refusal of a retry says nothing about the attempts before it. */
const inDoubt = (error: KvorumError): KvorumError =>
  new KvorumError(error.code, `an earlier attempt may have been applied: ${error.message}`, {
    grpcStatus: error.grpcStatus,
    outcome: 'unknown',
    cause: error,
  })

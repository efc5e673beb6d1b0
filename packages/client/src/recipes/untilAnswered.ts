import { backoffMs, RETRY_DEFAULT } from '../backoff.js'
import { sleep } from '../clock.js'
import { inDoubt, isIndeterminate, KvorumError } from '../error.js'
import type { Keyspace } from '../keyspace.js'
import { linkSignals } from '../linkedSignal.js'
import type { CallOptions } from '../options.js'

/**
 * Options for a read of a wait that is already under way. Its watch outlasts any outage, and so must the reads between its watches.
 * The wait's signal, or closing the client, still ends them.
 */
export const UNTIL_ANSWERED: CallOptions = { timeoutMs: Infinity, retry: { attemptsMax: Infinity } }

/** Whether the call may succeed later. An error that was put in doubt is judged by the one behind it. */
export const isOutage = (error: unknown): boolean =>
  error instanceof KvorumError && (error.retryable || (error.indeterminate && isOutage(error.cause)))

/**
 * The same for work that writes, and is safe to repeat whatever became of its writes. Each call keeps its timeout: a write without
 * a session would otherwise never leave a server that hangs.
 */
export async function outlast<Result>(
  db: Keyspace,
  work: () => Promise<Result>,
  given: AbortSignal | undefined,
  willPass: (error: unknown) => boolean = isOutage,
): Promise<Result> {
  let isInDoubt = false
  for (let failures = 0; ; failures++) {
    try {
      if (failures > 0) await pause(db, failures, given)
      return await work()
    } catch (error) {
      const isLast = error === given?.reason || !willPass(error)
      if (isLast) throw isInDoubt ? inDoubt(error) : error
      isInDoubt ||= isIndeterminate(error)
    }
  }
}

function pause(
  { clock, closing }: Keyspace,
  failures: number,
  given: AbortSignal | undefined,
): Promise<void> {
  const { signal, unlink } = linkSignals(closing, given)
  return sleep(clock, backoffMs(RETRY_DEFAULT, failures, clock.random()), signal).finally(unlink)
}

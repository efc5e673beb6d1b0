import { KvorumError, type KvorumErrorCode } from '@kvorum/client'

/** Something that may be over at the next attempt. */
export class TryAgain extends Error {}

/** The destination has taken over from the source, so nothing may be copied to it any more. */
export class SwitchedOver extends Error {}

export const START_OVER = 'Restore the destination from a new snapshot of the source, and follow again.'

export const diverged = (what: string): Error =>
  new Error(
    `the destination is not a copy of the source: ${what}.\n` +
      'Another client wrote to it, a lease expired there while kvorum follow was not running, or it was not restored ' +
      `from this source. A cluster also skips revisions after a split or with --replicas, and then cannot be kept equal.\n${START_OVER}`,
  )

export const hasCode = (error: unknown, ...codes: readonly KvorumErrorCode[]): error is KvorumError =>
  error instanceof KvorumError && codes.includes(error.code)

/** Null if the call fails with one of these codes. */
export async function unless<Value>(
  call: Promise<Value>,
  ...codes: readonly KvorumErrorCode[]
): Promise<Value | null> {
  try {
    return await call
  } catch (error) {
    if (hasCode(error, ...codes)) return null
    throw error
  }
}

/** Alarms can be disarmed. Whether a compaction went too far is checked at the start of every attempt. */
const TEMPORARY: readonly KvorumErrorCode[] = [
  'ERR_KV_NO_SPACE',
  'ERR_KV_CORRUPT',
  'ERR_KV_COMPACTED',
  'ERR_KV_LEASE_NOT_FOUND',
  'ERR_KV_LEARNER',
  // etcd reports some timeouts with this status.
  'ERR_KV_UNKNOWN',
]

export const isTemporary = (error: unknown): error is Error =>
  error instanceof TryAgain ||
  (error instanceof KvorumError && (error.retryable || error.indeterminate || TEMPORARY.includes(error.code)))

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

import type { Index } from '@kvorum/model'
import type { Machine } from '@kvorum/machine'
import { check } from '../invariants/violation.js'
import type { GroundTruth } from '../truths/groundTruth.js'

/** I59: a node absorbs its replica of a shard only if that has the freeze. `last`: where its log ends. */
export function checkAbsorbed({ group, frozenAt }: GroundTruth, last: Index): void {
  check(frozenAt !== null && last >= frozenAt, 'I59', () => ({ group, frozenAt, last }))
}

/** I59: a shard whose range has changed still knows the newest revision of its keys, and all writes of sessions to them. */
export function checkInherited(
  { group, truth, sessionWrites }: GroundTruth,
  { revision, sessions }: Machine,
): void {
  check(revision >= truth.revision, 'I59', () => ({ group, revision, written: truth.revision }))
  for (const { session, sequence } of sessionWrites) {
    const known = sessions.byId.get(session)
    const isKnown = known !== undefined && (sequence < known.acknowledgedBelow || known.replies.has(sequence))
    check(isKnown, 'I59', () => ({ group, session, sequence }))
  }
}

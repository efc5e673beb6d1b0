import type { KeptReply, SessionTag } from '@kvorum/model'
import { type Overlay, overlayDropLate, overlayPut, overlayPutLate } from '../rows/overlay.js'
import { sessionReplyKey } from '../rows/rowKeys.js'
import type { Machine } from './machine.js'
import { replyCrc, sessionRow } from './sessionRows.js'
import { acknowledged, forgetReplies, keepReply, type Session, toKeep } from './sessions.js'
import { UnwrittenAnswers } from './unwrittenAnswers.js'

/**
 * The answer to a write of a session is kept in the same layer as what the write did, or as the record that it is done:
 * with it, or not at all. Most answers are acknowledged before the layer is closed, so their rows are written late, and
 * those never. Returns what the rows add to the digest.
 */
export function keepAnswer(
  machine: Machine,
  overlay: Overlay,
  { session: id, sequence, acknowledgedBelow }: SessionTag,
  reply: KeptReply,
): number {
  const { sessions } = machine
  const session = sessions.byId.get(id)
  // Its lease ended with this very entry.
  if (session === undefined) return 0
  const sum =
    acknowledgedBelow > session.acknowledgedBelow
      ? acknowledge(machine, overlay, session, acknowledgedBelow)
      : 0
  // A later write has said so while this one was under way in several shards.
  if (sequence < session.acknowledgedBelow) return sum
  const kept = toKeep(reply.revision, reply.result)
  keepReply(sessions, session, sequence, kept)
  const unwritten = unwrittenOf(overlay, session) ?? new UnwrittenAnswers(machine, session)
  unwritten.add(sequence)
  overlayPutLate(overlay, session.replies, unwritten)
  return sum + replyCrc(machine, session, sequence, kept)
}

function acknowledge(machine: Machine, overlay: Overlay, session: Session, below: number): number {
  const known = acknowledged(session, below)
  for (const sequence of unwrittenOf(overlay, session)?.forget(known, below) ?? known)
    overlayPut(overlay, { key: sessionReplyKey(machine.group, session.id, sequence), value: null })
  forgetReplies(machine.sessions, session, known)
  session.acknowledgedBelow = below
  const row = (): ReturnType<typeof sessionRow> => sessionRow(machine, session)
  if (!overlay.late.has(session)) overlayPutLate(overlay, session, { rows: () => [row()] })
  return row().crc
}

function unwrittenOf(overlay: Overlay, { replies }: Session): UnwrittenAnswers | null {
  const late = overlay.late.get(replies)
  return late instanceof UnwrittenAnswers ? late : null
}

/** Its rows go with the entry that ends it: none is written behind that. */
export function dropLateRows(overlay: Overlay, session: Session): void {
  overlayDropLate(overlay, session)
  overlayDropLate(overlay, session.replies)
}

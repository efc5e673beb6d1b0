import { LIMITS, META_GROUP, type Term } from '@kvorum/model'
import { leaderNode } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { installs } from './replicaRecords.js'
import { beginInstall, type SnapshotOffer } from './snapshotInstall.js'

/**
 * A node installs only a few snapshots at a time. Begun together, a hundred would all end at the last moment, and a
 * restart or a change of leader before that would lose the work on all of them.
 */
export interface WaitingOffer {
  readonly offer: SnapshotOffer
  readonly term: Term
}

export function snapshotOffered(turn: Turn, group: Group, offer: SnapshotOffer): void {
  // The replica may have been closed in the turn that brought the offer.
  if (group.installing !== null || turn.state.groups.get(group.id) !== group) return
  const waits = group.id !== META_GROUP && freePlaces(turn.state) <= 0
  group.waitingOffer = waits ? { offer, term: group.raft!.term } : null
  if (!waits) beginInstall(turn, group, offer)
}

/** Part of the duties. */
export function beginWaitingInstalls(turn: Turn): void {
  let free = freePlaces(turn.state)
  for (const group of turn.state.groups.values()) {
    const waiting = group.waitingOffer
    if (waiting === null) continue
    const isWanted = isStillWanted(group, waiting)
    if (isWanted && free <= 0) continue
    group.waitingOffer = null
    if (isWanted) beginInstall(turn, group, waiting.offer)
    if (group.installing !== null) free--
  }
}

/** One whose sender no longer leads is about to be given up, and holds no place. */
function freePlaces(state: NodeState): number {
  const held = installs(state).filter(group => group.installing!.from === leaderNode(group))
  return LIMITS.installsMax - held.length
}

function isStillWanted({ raft }: Group, { offer: { from, base }, term }: WaitingOffer): boolean {
  if (raft === null || raft.term !== term || raft.leader !== from) return false
  return raft.lost ? base.index >= raft.base.index : base.index > raft.commit
}

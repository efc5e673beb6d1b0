import type { Index } from '@kvorum/model'
import { SPLIT_BASE, type Machine } from '@kvorum/machine'
import { decodeRevisions } from '@kvorum/placement'
import { learnSplit } from '../calls/routing.js'
import { stepGroup } from '../consensus/consensus.js'
import { takeEarly } from '../consensus/earlyMessages.js'
import { startRaft } from '../consensus/startRaft.js'
import { leads } from '../state/membership.js'
import { hurryDuties, note, type Group, type Turn } from '../state/state.js'
import { afterNextSync } from '../store/flush.js'
import { createShardHub } from '../watch/hub.js'
import { splitMerged } from '../watch/merged.js'
import { NO_KEYS } from './claims.js'
import { takeDormant } from './dormant.js'
import { emptyGroup, failsClosed } from './groups.js'
import { clearRetired } from './replicas.js'

/**
 * An entry of a shard's log has split it: this replica has two now. The right half's log begins behind what the split
 * gave it (SPLIT_BASE), the same on all replicas, and its own rows go to the store in the batch of the left's.
 *
 * Whoever leads the left asks for the right's leadership at once: it is the one that was asked so far, and the others
 * apply the split as soon as they hear that it is committed.
 */
export function splitHere(turn: Turn, left: Group, index: Index, machine: Machine): void {
  const { state } = turn
  left.range = left.machine.shard?.range ?? left.range
  left.awaitsRightHalf = true
  learnSplit(state, {
    kind: 'split',
    group: left.id,
    right: machine.group,
    at: machine.range.start,
    epoch: machine.epoch,
  })
  note(turn, 'info', 'Shard split', { group: left.id, right: machine.group })
  // The leader's refusal may have told this node of the right half already.
  if (state.unplaced.length > 0) hurryDuties(turn)
  const right = leftToEarlierReplica(turn, machine) ? null : addRight(turn, left, machine)
  splitMerged(turn, { group: left.id, index, epoch: machine.epoch, right: machine.group })
  if (right === null || failsClosed(turn, right)) return
  // It only holds its rows, until they are deleted.
  if (state.replicas.dissolved.has(right.id)) return
  holdLogUntilSynced(turn, right)
  startRaft(turn, right)
  for (const { from, message } of takeEarly(state, right.id, turn.now)) {
    right.heard.set(message.from, from)
    stepGroup(turn, right, { kind: 'receive', now: turn.now, message })
  }
  if (leads(left)) stepGroup(turn, right, { kind: 'campaign', now: turn.now })
}

/**
 * A snapshot from before the split can make a node apply it although it has, or has had, a replica of the right half. That one keeps
 * its log and vote, gets its state by a snapshot, and has to clear the rows that the split has left.
 */
function leftToEarlierReplica(turn: Turn, { group: id, range }: Machine): boolean {
  const present = turn.state.groups.get(id)
  const retired = turn.state.replicas.retired.get(id)?.group ?? null
  if (present !== undefined) {
    present.mayHaveRows = true
    if (present.range === NO_KEYS && present.installing === null) present.range = range
  } else if (retired !== null) clearRetired(turn, retired, range, true)
  return present !== undefined || retired !== null
}

/**
 * Only the store says who the members of the right half are. After a crash, a replica with entries and without that could not ask for the
 * leadership, and would refuse its vote to all that have fewer entries.
 */
function holdLogUntilSynced(turn: Turn, right: Group): void {
  right.splitUnsynced = true
  afterNextSync(turn, later => {
    right.splitUnsynced = false
    if (later.state.groups.get(right.id) === right) later.touched.add(right)
  })
}

function addRight(turn: Turn, left: Group, machine: Machine): Group {
  const { state } = turn
  const { group: id } = machine
  const known = takeDormant(state, id)
  const isNew = known.lastIndex === 0 && known.hardState.term === 0
  const recovered = isNew ? { ...known, hardState: { ...known.hardState, term: SPLIT_BASE.term } } : known
  const right = emptyGroup(id, left.replica, machine.range, recovered, state.options)
  right.machine.shard = machine
  right.machine.revisions = decodeRevisions(machine.revisions.bytes())
  right.machine.applied = machine.applied
  right.machine.appliedTerm = machine.appliedTerm
  right.machine.config = { index: machine.configIndex, value: left.machine.config!.value }
  // Compared as the left was; and nobody else need ask for the leadership.
  right.checking.trusted = left.checking.trusted
  right.opening = null
  right.lag = left.lag && { since: turn.now, cause: left.lag.cause, handsOverAt: 0 }
  state.groups.set(id, right)
  state.hub.shards.set(id, createShardHub([id], machine.revision))
  state.flushing.dirty.add(right)
  return right
}

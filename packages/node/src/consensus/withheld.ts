import {
  decodeShardCommand,
  isAbsorb,
  MalformedError,
  type AbsorbCommand,
  type Entry,
  type GroupId,
  type Index,
  type Millis,
  type Term,
} from '@kvorum/model'
import { decodeConfig, termAt, type Message, type Raft } from '@kvorum/raft'
import { areClaimsKnown, hasState, isFrozen, isLoaded } from '../state/groupMachine.js'
import type { Group, NodeState, Turn } from '../state/state.js'

/**
 * A follower helps to commit only entries that it will be able to apply. Otherwise the leader could go on with the only
 * usable copy, and leave a third replica so far behind that it deletes its rows for a snapshot. To the leader, an answer that
 * is withheld looks like a lost message. See docs/decisions/0036-never-a-single-copy.md.
 */
export interface Withheld {
  /** The merges in this replica's log that it has not applied yet. */
  merges: readonly LoggedMerge[]
  /** Since when it has been withholding its answer to entries of this term's leader; null: it is not. */
  since: { readonly term: Term; readonly at: Millis } | null
}

interface LoggedMerge {
  readonly index: Index
  readonly term: Term
  readonly command: AbsorbCommand
}

type Append = Extract<Message, { kind: 'append' }>

export const createWithheld = (): Withheld => ({ merges: [], since: null })

/** In election timeouts; see `isStuck`. */
const STUCK_AFTER = 5

/** The part of an append that this replica takes. Null: none of its entries, so it gets no answer. */
export function takenPart(turn: Turn, group: Group, append: Append): Append | null {
  const { withheld, machine } = group
  const raft = group.raft!
  if (machine.kind === 'meta' || append.term < raft.term) return append
  if (!raft.lost && withheld.merges.length === 0 && !append.entries.some(absorbs)) {
    withheld.since = null
    return append
  }
  dropPastMerges(group)
  if (withheld.since !== null && awaitsStore(turn.state, group, append)) withheld.since = null
  const count = countTaken(turn, group, append)
  if (count === append.entries.length) return append
  if (withheld.since?.term !== append.term) withheld.since = { term: append.term, at: turn.now }
  return count === 0 ? null : { ...append, entries: append.entries.slice(0, count) }
}

function countTaken(turn: Turn, group: Group, { entries, commit, term }: Append): number {
  const raft = group.raft!
  const holdsUp = (merge: LoggedMerge): boolean =>
    !canAbsorb(turn.state, group, merge) && (merge.index <= commit || !isShutOut(turn, group, merge, term))
  let waits = raft.lost || group.withheld.merges.some(holdsUp)
  for (const [at, entry] of entries.entries()) {
    const merge = absorbs(entry) ? mergeOf(entry) : null
    waits ||= merge !== null && holdsUp(merge)
    if (waits && entry.index > commit && !isInLog(raft, entry)) {
      if ((entry.term === term && canWait(raft, entry)) || !isStuck(turn, group, term)) return at
    }
    if (merge !== null) mergeLogged(group, merge)
  }
  return entries.length
}

/**
 * Which of a leader's own entries are withheld for as long as it takes. Changes of members are among them, because this replica must not
 * take the place of a voter that has a copy. But one without a state may have to agree to its own removal.
 */
function canWait({ id, lost }: Raft, { kind, data }: Entry): boolean {
  if (kind !== 'config') return kind === 'normal'
  return !lost || decodeConfig(data).voters.includes(id)
}

/**
 * It has withheld its answer for long, and no snapshot is on its way. A new leader may not know what is committed, and have only a
 * snapshot that is older than this log. So its first entry, and those of earlier leaders, are taken then.
 */
function isStuck({ state, now }: Turn, group: Group, term: Term): boolean {
  const { since } = group.withheld
  if (since?.term !== term || now - since.at < patienceMs(state)) return false
  // Another shard's snapshot may be the one that this replica waits for, or hold its place.
  return [...state.groups.values()].every(({ installing }) => installing === null)
}

/**
 * Nobody will bring the frozen shard here: it has let this member go before the left one did, or has lost its majority to the
 * merge. Waiting would stop the left shard for good. Not so if the merge is committed: then a snapshot will come.
 */
function isShutOut(turn: Turn, left: Group, { command }: LoggedMerge, term: Term): boolean {
  if (!isStuck(turn, left, term)) return false
  const right = turn.state.groups.get(command.right)?.raft ?? null
  return right === null || turn.now - right.contactAt >= patienceMs(turn.state)
}

/** Time spent waiting for this node's own store does not count as being stuck. The wait ends, because none of these shards gets new entries. */
function awaitsStore(state: NodeState, left: Group, { entries }: Append): boolean {
  const offered = entries.filter(absorbs).flatMap(entry => mergeOf(entry) ?? [])
  return isCatchingUp(state, left.id) || offered.some(({ command }) => isCatchingUp(state, command.right))
}

/** The shard, or one that it absorbs, is being loaded or applies committed entries. One of them may be the split that makes a right shard. */
function isCatchingUp(state: NodeState, id: GroupId): boolean {
  const group = state.groups.get(id)
  if (group === undefined) return delaysOpening(state)
  if (group.raft === null || !hasState(group)) return !isLoaded(group)
  const { raft, machine, applying, withheld } = group
  const waitsForOthers = applying.lacksRightSince !== null || (applying.hidden?.worked ?? null) !== null
  if (machine.applied < raft.commit && !waitsForOthers) return true
  return withheld.merges.some(({ command }) => isCatchingUp(state, command.right))
}

/** A missing replica is opened only after the node has read what its store holds, and has deleted the old rows of its keys. */
function delaysOpening(state: NodeState): boolean {
  const { marks, retired } = state.replicas
  return (
    !areClaimsKnown(state) ||
    marks === 'reading' ||
    [...retired.values()].some(({ phase }) => phase === 'clearing')
  )
}

const patienceMs = ({ options }: NodeState): Millis => STUCK_AFTER * options.electionTimeoutMs

/** Whether this node's replica of the right shard gets as far as the freeze without anybody's help. */
function canAbsorb(state: NodeState, left: Group, { command }: LoggedMerge): boolean {
  if ((left.machine.shard?.epoch ?? 0) >= command.epoch) return true
  const right = state.groups.get(command.right)
  if (right === undefined || right.raft === null || !hasState(right)) return false
  if (isFrozen(right.machine)) return true
  if (!isInLog(right.raft, command.frozenBy) || !isStored(right, command)) return false
  // On the way it may have to absorb a shard itself.
  dropPastMerges(right)
  return right.withheld.merges.every(earlier => canAbsorb(state, right, earlier))
}

const isStored = ({ raft }: Group, { frozenBy }: AbsorbCommand): boolean => raft!.stable >= frozenBy.index

/** For an entry that came in no append: this replica has proposed it, or found it in its log at the start. */
export function noteMerge(group: Group, entry: Pick<Entry, 'index' | 'term' | 'data'>): void {
  const merge = group.machine.kind === 'shard' ? mergeOf(entry) : null
  if (merge === null) return
  dropPastMerges(group)
  mergeLogged(group, merge)
}

function mergeLogged({ withheld }: Group, merge: LoggedMerge): void {
  if (withheld.merges.some(({ index, term }) => index === merge.index && term === merge.term)) return
  withheld.merges = [...withheld.merges, merge]
}

/** Whether a merge that this node may have helped to commit needs the replica's rows. Then it takes no snapshot. */
export function isPromised(state: NodeState, right: Group): boolean {
  if (isAboutToAbsorb(state, right)) return true
  for (const left of state.groups.values()) {
    if (left.withheld.merges.length === 0 || left.raft === null || !hasState(left)) continue
    dropPastMerges(left)
    const merge = left.withheld.merges.find(({ command }) => command.right === right.id)
    if (merge !== undefined && hasState(right) && canAbsorb(state, left, merge)) return true
  }
  return false
}

/** This node leads the left shard, and has decided on `absorb` earlier in the turn. The entry is in its log only at the end of the turn. */
const isAboutToAbsorb = ({ merging }: NodeState, right: Group): boolean =>
  merging?.right === right.id && merging.call?.done === false && hasState(right) && isFrozen(right.machine)

function dropPastMerges({ withheld, raft, machine }: Group): void {
  withheld.merges = withheld.merges.filter(merge => merge.index > machine.applied && isInLog(raft!, merge))
}

const isInLog = (raft: Raft, { index, term }: Pick<Entry, 'index' | 'term'>): boolean =>
  termAt(raft, index) === term

const absorbs = ({ kind, data }: Entry): boolean => kind === 'normal' && isAbsorb(data)

/** Null: it cannot be read, which is reported when it is applied. */
function mergeOf({ index, term, data }: Pick<Entry, 'index' | 'term' | 'data'>): LoggedMerge | null {
  try {
    const command = decodeShardCommand(data)
    return command.kind === 'absorb' ? { index, term, command } : null
  } catch (error) {
    if (error instanceof MalformedError) return null
    throw error
  }
}

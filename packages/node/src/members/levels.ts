import {
  commandLevel,
  FIRST_LEVEL,
  LEVEL_OF_VERSION,
  META_GROUP,
  NEXT_LEVEL,
  type GroupId,
  type Level,
  type Millis,
  type NodeId,
} from '@kvorum/model'
import {
  downgradeOf,
  isTaken,
  MERGES_FROM_LEVEL,
  META_COMMAND_KINDS,
  metaCommandLevel,
  seatOf,
} from '@kvorum/placement'
import { failCall, type Call } from '../calls/calls.js'
import { proposeMeta } from '../calls/metaProposals.js'
import { proposeOwn } from '../calls/ownCommands.js'
import { leads, levelInUse, levelOf, mayUse, metaOf } from '../state/membership.js'
import { note, sendTo, type NodeState, type Turn } from '../state/state.js'
import type { Peer } from './identity.js'

/**
 * Which kinds of commands and which formats the cluster may use now: those of a level that every member knows, and that
 * none of them can forget.
 *
 *     somebody wants a level (mayUse)
 *       --> all members are there, and know it: each marks its directory, which older releases then do not open
 *       --> all have said that theirs is marked: the meta group's log says that the level may be used, for ever
 *
 * Before a directory is marked its member can go back to an older release, whatever the others do; one that is being
 * marked while another member goes back has lost nothing but that. Who is added later, or was added and has not
 * started, is asked what it knows before it is let in, and marks its directory before anything is in it.
 */
export interface Levels {
  /** What the directory is marked with, durably. */
  kept: Level
  /** The highest level that something here wants to use. */
  wanted: Level
  toldAt: Millis
  /** The operator is told at this time who keeps the others from using what they want; Infinity: nobody does. */
  heldNoteAt: Millis
  /** Requests of clients for what is not in use yet: they go on when it is. */
  waiting: Call[]
  /** Since when those that wait would wait for an upgrade, or for the end of a downgrade; Infinity: they do not. */
  outdatedSince: Millis
  /** New sessions that wait a moment so that they can be lent... */
  unlent: Call[]
  /** ...at most until then. -Infinity: an older member runs, and none waits. */
  unlentUntil: Millis
}

export const createLevels = (kept: Level): Levels => ({
  kept,
  wanted: FIRST_LEVEL,
  toldAt: 0,
  heldNoteAt: Infinity,
  waiting: [],
  outdatedSince: Infinity,
  unlent: [],
  unlentUntil: Infinity,
})

/** What a release must know to open the data directory of every member, as far as is known here. */
export const highestLevelOf = (state: NodeState): Level =>
  Math.max(levelInUse(state), state.levels.kept, ...[...state.peers.values()].map(({ kept }) => kept))

/** The rule holds for everything that is proposed, whoever forgot to ask. */
export function mayBeInLog(state: NodeState, group: GroupId, command: Uint8Array): boolean {
  const level = group === META_GROUP ? metaCommandLevel(command) : commandLevel(command)
  if (level !== null && level <= levelInUse(state)) return true
  // The command that raises the level: it is proposed when all directories are marked.
  return group === META_GROUP && command[1] === META_COMMAND_KINDS.numbers['raiseLevel']
}

/** A peer has said what it wants and what it has marked. Its mark stays, as its directory does. */
export function heardLevel(turn: Turn, from: NodeId, wanted: Level, kept: Level): void {
  const peer = turn.state.peers.get(from)
  if (peer === undefined) return
  peer.wanted = wanted
  peer.kept = Math.max(peer.kept, kept)
}

/** The mark is durable. */
export function levelKept(turn: Turn, level: Level): void {
  turn.state.levels.kept = level
  turn.state.levels.toldAt = -Infinity
}

export function driveLevels(turn: Turn): void {
  const { state } = turn
  if (levelOf(state) >= NEXT_LEVEL) useNextLevel(turn)
  resumeWaiting(turn)
  const { levels, persisting } = state
  const used = levelInUse(state)
  const goal = Math.max(used, Math.min(wantedByAny(state), knownByAll(state), knownByTarget(state)))
  // Also where the mark was lost with a damaged record of the log.
  if (levels.kept < goal && persisting.out?.order.level !== goal) persisting.level = goal
  tell(turn)
  const meta = state.groups.get(META_GROUP)
  if (meta === undefined || !leads(meta)) return
  noteWhoHolds(turn)
  if (goal === used || keptByAll(state) < goal) return
  const members = [state.options.self, ...state.peers.keys()].sort((a, b) => (a < b ? -1 : 1))
  proposeMeta(turn, { kind: 'raiseLevel', level: goal, members })
}

/** What is asked for in vain is refused, in the words for where there is no more than what the older release does. */
function resumeWaiting(turn: Turn): void {
  const { state, now } = turn
  const { levels } = state
  const waiting = levels.waiting.filter(call => !call.done)
  levels.waiting = []
  const wanted = Math.max(FIRST_LEVEL, ...waiting.map(levelAsked))
  if (mayUse(state, wanted)) {
    levels.outdatedSince = Infinity
    turn.routing.push(...waiting)
    return
  }
  levels.outdatedSince = isOutdated(state, wanted) ? Math.min(levels.outdatedSince, now) : Infinity
  // A member that has just come back says what it is a moment later.
  if (now < levels.outdatedSince + state.options.electionTimeoutMs) levels.waiting = waiting
  else for (const call of waiting) refuseTooNew(turn, call)
}

function refuseTooNew(turn: Turn, call: Call): void {
  if (levelAsked(call) !== MERGES_FROM_LEVEL) failCall(turn, call, 'tooManyLearners')
  else
    failCall(
      turn,
      call,
      'mergeRefused',
      'notApplied',
      'a member runs an older release or has a lower --level, or a downgrade is under way',
    )
}

const levelAsked = ({ request }: Call): Level =>
  request.kind === 'meta' ? (metaCommandLevel(request.command) ?? FIRST_LEVEL) : FIRST_LEVEL

/** Somebody is there who does not know the level, or the cluster is to go back to such a release. */
export function isOutdated(state: NodeState, level: Level): boolean {
  const isOlder = (peer: Peer): boolean => peer.connected && peer.trusted && peer.level < level
  return levelOf(state) < level || levelOfTarget(state) < level || [...state.peers.values()].some(isOlder)
}

/** Members that are being restarted are not worth a word. */
const HELD_NOTE_AFTER_MS = 60_000
const HELD_NOTE_EVERY_MS = 3_600_000

function noteWhoHolds(turn: Turn): void {
  const { levels, options } = turn.state
  const wanted = wantedByAny(turn.state)
  const holding = begun(turn.state)
    .filter(peer => knownBy(peer) < wanted)
    .map(({ node }) => node)
  if (levelOf(turn.state) < wanted) holding.push(options.self)
  if (wanted <= levelInUse(turn.state) || holding.length === 0) {
    levels.heldNoteAt = Infinity
    return
  }
  if (levels.heldNoteAt === Infinity) levels.heldNoteAt = turn.now + HELD_NOTE_AFTER_MS
  if (turn.now < levels.heldNoteAt) return
  levels.heldNoteAt = turn.now + HELD_NOTE_EVERY_MS
  note(turn, 'info', 'New features stay off until these members are running the new release', {
    wantedLevel: wanted,
    members: holding.map(node => node.toString(16)).join(),
  })
}

/** What a member does that stands for a later release: each new leader of a shard proposes a command of that level. */
function useNextLevel(turn: Turn): void {
  if (!mayUse(turn.state, NEXT_LEVEL)) return
  for (const group of turn.state.groups.values()) {
    if (group.id === META_GROUP || group.own.nextLevel !== null || !leads(group)) continue
    group.own.nextLevel = proposeOwn(turn, group, null, { kind: 'nextLevel' })
  }
}

/**
 * During a downgrade nothing may come into use that keeps the older release from opening the data. After a start it is
 * known only when the meta group's log has been applied whether there is one.
 */
function knownByTarget(state: NodeState): Level {
  const group = state.groups.get(META_GROUP)
  if (group === undefined || group.machine.meta === null) return FIRST_LEVEL
  const { raft, machine } = group
  if (raft === null || raft.leader === 0 || machine.applied < raft.lastIndex) return FIRST_LEVEL
  return levelOfTarget(state)
}

/** As far as this node has applied it. */
function levelOfTarget(state: NodeState): Level {
  const target = downgradeOf(metaOf(state)?.clusterVersion ?? '')
  return target === null ? Infinity : (LEVEL_OF_VERSION[target] ?? FIRST_LEVEL)
}

const wantedByAny = ({ levels, peers }: NodeState): Level =>
  Math.max(levels.wanted, ...[...peers.values()].map(({ wanted }) => wanted))

/** Former members are peers for as long as a group counts them, and it may have to be their vote that lets them go. */
function knownByAll(state: NodeState): Level {
  return Math.min(levelOf(state), ...begun(state).map(knownBy))
}

/**
 * Without those who were added and of whom nothing was heard yet. One that is heard of anywhere keeps that member from
 * marking its directory until it is known what it knows.
 */
function begun(state: NodeState): readonly Peer[] {
  const meta = metaOf(state)
  return [...state.peers.values()].filter(({ node, record, recording }) => {
    const seat = meta === null ? undefined : seatOf(meta, node)
    return seat === undefined || seat.founder || isTaken(seat) || record !== null || recording !== null
  })
}

/** Nobody can tell as what a member that is away comes back. */
const knownBy = ({ connected, trusted, level }: Peer): Level => (connected && trusted ? level : FIRST_LEVEL)

const keptByAll = (state: NodeState): Level =>
  Math.min(state.levels.kept, ...begun(state).map(({ kept }) => kept))

/** Again and again while somebody wants what is not in use yet: a message may be lost. */
function tell(turn: Turn): void {
  const { state } = turn
  const { levels, peers, options } = state
  if (wantedByAny(state) <= levelInUse(state) || turn.now < levels.toldAt + options.electionTimeoutMs) return
  levels.toldAt = turn.now
  for (const { node, connected, trusted, level } of peers.values())
    if (connected && trusted && level >= SAYS_LEVELS)
      sendTo(turn, node, { kind: 'level', wanted: levels.wanted, kept: levels.kept })
}

/** The level that brought the message. */
const SAYS_LEVELS: Level = 2

import {
  decodeShardCommand,
  LIMITS,
  type ClientRequest,
  type DiskRoomLeft,
  type Entry,
  type Index,
  type Millis,
} from '@kvorum/model'
import { spaceWanted } from '@kvorum/machine'
import { unwrittenEntries } from '@kvorum/raft'
import { failCall, type Call } from '../calls/calls.js'
import { awaitLeader } from '../calls/stages.js'
import { handOver } from '../consensus/consensus.js'
import { isWell } from '../state/membership.js'
import { note, type Group, type NodeState, type Turn } from '../state/state.js'

/**
 * What a node does while its disk is full. Room is kept for what lets it go on and lets room be made: votes, hard states,
 * changes of members and alarms, deletions, compactions, and the state store's own writes, without which the log cannot
 * be purged.
 *
 *     enough   everything is written
 *     low      a leader hands over, or refuses what takes room; whatever has been taken into the log is still written
 *     full     the disk has refused a write: of the log only that is written, from the reserve, which cannot wait
 *
 * The driver is asked again and again whether there is room; nobody else has to say so.
 */
export interface DiskRoom {
  room: 'enough' | 'low' | 'full'
  /** The driver is asked no earlier than this... */
  askAt: Millis
  /** ...and not while it has not answered. */
  asking: boolean
  /** Leaderships are given to members that may have no room either no more often than this. The duties hand over to the others. */
  handOverAt: Millis
  /** Of clients, written although the disk was full, because something that cannot wait came behind it. */
  clientBytes: number
}

export const createDiskRoom = (): DiskRoom => ({
  room: 'enough',
  askAt: 0,
  asking: false,
  handOverAt: 0,
  clientBytes: 0,
})

const ASK_MS = 500
const HAND_OVER_MS = 5_000

/** What the node tells of it. */
export function diskRoomLeft({ diskRoom: { room }, groups }: NodeState): DiskRoomLeft {
  const isBehind = ({ raft }: Group): boolean => raft !== null && raft.commit > raft.submitted
  return room === 'full' && [...groups.values()].some(isBehind) ? 'behind' : room
}

/** Part of every turn. Where there is room, only what is written can use it up. */
export function tendDiskRoom(turn: Turn): void {
  const { diskRoom } = turn.state
  const isShort = diskRoom.room !== 'enough'
  if (isShort && turn.now >= diskRoom.handOverAt) giveAway(turn)
  if (diskRoom.asking || turn.now < diskRoom.askAt || !(isShort || turn.out.persist !== null)) return
  diskRoom.asking = true
  diskRoom.askAt = turn.now + ASK_MS
  turn.out.askRoom = true
}

export const nextRoomAsk = ({ diskRoom }: NodeState): Millis =>
  diskRoom.room === 'enough' || diskRoom.asking ? Infinity : diskRoom.askAt

/** The driver's answer. */
export function roomTold(turn: Turn, enough: boolean): void {
  const { diskRoom, groups } = turn.state
  diskRoom.asking = false
  if (enough === (diskRoom.room === 'enough')) return
  if (!enough) {
    diskRoom.room = 'low'
    note(
      turn,
      'error',
      'The disk is nearly full. Where this node is leader, it refuses writes that need space. Free up disk space',
    )
    return
  }
  Object.assign(diskRoom, { room: 'enough', clientBytes: 0 })
  note(turn, 'info', 'Disk space is available again: accepting writes')
  for (const group of groups.values()) turn.touched.add(group)
}

/** The disk has refused a write. */
export function roomRanOut(turn: Turn): void {
  const { diskRoom } = turn.state
  if (diskRoom.room !== 'full')
    note(
      turn,
      'error',
      'The disk is full. This node still votes and serves reads, but acknowledges no client writes. Free up disk space',
    )
  diskRoom.room = 'full'
  diskRoom.askAt = Math.max(diskRoom.askAt, turn.now + ASK_MS)
}

/** Others may have room; who leads a term with nobody to follow it stays where it is. */
function giveAway(turn: Turn): void {
  const { diskRoom, groups } = turn.state
  let leads = false
  for (const group of groups.values()) leads = handOver(turn, group) || leads
  if (leads) diskRoom.handOverAt = turn.now + HAND_OVER_MS
}

/** Whether the leader's disk has no room for the call, which then waits for the next leader or is refused. */
export function isLeftOut(turn: Turn, group: Group, call: Call): boolean {
  if (turn.state.diskRoom.room === 'enough' || !takesRoom(group, call.request)) return false
  if (!expectsSuccessor(turn, group)) failCall(turn, call, 'diskFull')
  else if (call.origin.kind === 'peer') failCall(turn, call, 'notLeader')
  else awaitLeader(turn, group, call)
  return true
}

/** A leader that has just been elected cannot hand over until a follower has caught up with it. */
function expectsSuccessor({ state, now }: Turn, { raft, ledSince }: Group): boolean {
  if (raft === null) return false
  if (raft.transfer !== null) return true
  if (now >= ledSince + state.options.electionTimeoutMs) return false
  const { replicas, voters } = raft.config
  return replicas.some(({ id, node }) => voters.includes(id) && isWell(state, now, node))
}

function takesRoom({ range }: Group, request: ClientRequest): boolean {
  if (range === null) return false
  if (request.kind === 'leaseGrant') return true
  if (request.kind !== 'write' && request.kind !== 'transaction') return false
  return spaceWanted(decodeShardCommand(request.command), range) > 0
}

/** How far the log is written now: on a full disk up to the last entry that cannot wait, with what lies before it. */
export function essentialPart({ diskRoom }: NodeState, group: Group): EssentialPart {
  if (diskRoom.room !== 'full' || group.raft === null) return EVERYTHING
  let upTo = group.raft.submitted
  let bytes = 0
  let clientBytes = 0
  for (const entry of unwrittenEntries(group.raft)) {
    if (mayWait(group, entry)) bytes += entry.data.length
    else {
      upTo = entry.index
      clientBytes = bytes
    }
    if (diskRoom.clientBytes + bytes > LIMITS.fullDiskClientBytes) break
  }
  return { upTo, clientBytes }
}

interface EssentialPart {
  readonly upTo: Index | undefined
  /** Of clients, in what is written all the same. */
  readonly clientBytes: number
}

const EVERYTHING: EssentialPart = { upTo: undefined, clientBytes: 0 }

const mayWait = ({ range }: Group, { kind, data }: Entry): boolean =>
  range !== null && kind === 'normal' && spaceWanted(decodeShardCommand(data), range) > 0

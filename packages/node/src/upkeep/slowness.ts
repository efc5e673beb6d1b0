import type { Level, Millis, NodeId } from '@kvorum/model'
import { setReluctant } from '@kvorum/raft'
import { isWell, shouldNotLead } from '../state/membership.js'
import { note, sendTo, type Group, type Turn } from '../state/state.js'

/**
 * Whether this member's disk or event loop is slow. If so it gives its leaderships to members that are not, and leaves
 * elections to them until it has been well for a while. Where all are slow, everything stays as it is.
 */
export interface Slowness {
  /** Null: this member is well. */
  cause: SlowCause | null
  readonly disk: Sample[]
  readonly loop: Sample[]
  /** Since when it is late without a break; Infinity: it is not. */
  lateSince: Millis
  lateAt: Millis
  toldAt: Millis
  /** Whether its replicas were last told to let others come first in elections. */
  leavesElections: boolean
}

export type SlowCause = 'disk' | 'event loop'

/** How long a write took, or how late a turn came. */
interface Sample {
  readonly at: Millis
  readonly ms: Millis
}

export const createSlowness = (): Slowness => ({
  cause: null,
  disk: [],
  loop: [],
  lateSince: Infinity,
  lateAt: -Infinity,
  toldAt: -Infinity,
  leavesElections: false,
})

/** The middle one of the latest samples counts: a single pause is no reason to do anything. */
const SAMPLES_MAX = 15
const SAMPLES_MIN = 3

/** In election timeouts: what is late, and for how long it has to be. */
const LATE = 0.25
const LATE_FOR = 5
const WELL_FOR = 30
/** Samples count for so long. */
const FRESH_FOR = 10
/** Others take this member for slow for so long after its last word, which it repeats every election timeout. */
const BELIEVED_FOR = 5

/** The level that brought the message. */
const SAYS_SLOW: Level = 5

export const noteWrite = ({ state, now }: Turn, ms: Millis): void => addSample(state.slowness.disk, now, ms)

function addSample(samples: Sample[], at: Millis, ms: Millis): void {
  if (samples.length === SAMPLES_MAX) samples.shift()
  samples.push({ at, ms })
}

/** A regular duty; `lateMs` after it was due. */
export function tendSlowness(turn: Turn, lateMs: Millis): void {
  const { state, now } = turn
  const { slowness, options } = state
  addSample(slowness.loop, now, lateMs)
  const late = lateCause(turn)
  if (late === null) slowness.lateSince = Infinity
  else {
    slowness.lateSince = Math.min(slowness.lateSince, now)
    slowness.lateAt = now
  }
  const timeout = options.electionTimeoutMs
  if (late !== null && slowness.cause === null && now - slowness.lateSince >= LATE_FOR * timeout)
    becomeSlow(turn, late)
  else if (slowness.cause !== null && now - slowness.lateAt >= WELL_FOR * timeout) becomeWell(turn)
  if (shouldNotLead(state)) tell(turn)
}

function becomeSlow(turn: Turn, cause: SlowCause): void {
  turn.state.slowness.cause = cause
  turn.state.slowness.toldAt = -Infinity
  note(
    turn,
    'warn',
    'This member is slow. It gives its leaderships to other members until it has recovered',
    {
      cause,
    },
  )
}

function becomeWell(turn: Turn): void {
  turn.state.slowness.cause = null
  note(turn, 'info', 'This member is fast enough again, and may lead')
}

function lateCause({ state, now }: Turn): SlowCause | null {
  const { slowness, persisting, options } = state
  const timeout = options.electionTimeoutMs
  const usual = (samples: readonly Sample[]): Millis =>
    middleOf(samples.filter(({ at }) => at > now - FRESH_FOR * timeout))
  // Before the disk: while the event loop is late, every write seems to take long.
  if (usual(slowness.loop) >= LATE * timeout) return 'event loop'
  const isStuck = persisting.out !== null && now - persisting.out.orderedAt >= timeout
  return isStuck || usual(slowness.disk) >= LATE * timeout ? 'disk' : null
}

function middleOf(samples: readonly Sample[]): Millis {
  if (samples.length < SAMPLES_MIN) return 0
  return samples.map(({ ms }) => ms).sort((a, b) => a - b)[samples.length >> 1]!
}

function tell(turn: Turn): void {
  const { slowness, options, peers } = turn.state
  if (turn.now < slowness.toldAt + options.electionTimeoutMs) return
  slowness.toldAt = turn.now
  for (const { node, connected, trusted, level } of peers.values())
    if (connected && trusted && level >= SAYS_SLOW) sendTo(turn, node, { kind: 'slow' })
}

/** A peer has said that it is slow. */
export function heardSlow({ state, now }: Turn, from: NodeId): void {
  const peer = state.peers.get(from)
  if (peer !== undefined) peer.slowUntil = now + BELIEVED_FOR * state.options.electionTimeoutMs
}

/** The others come first in elections while this member is slow and one of them is not. `share`: the groups whose turn it is. */
export function leaveElections({ state, now }: Turn, share: Iterable<Group>): void {
  const isSlow =
    state.slowness.cause !== null && [...state.peers.keys()].some(node => isWell(state, now, node))
  const groups = isSlow || state.slowness.leavesElections ? state.groups.values() : share
  state.slowness.leavesElections = isSlow
  for (const { raft } of groups) if (raft !== null) setReluctant(raft, isSlow)
}

import {
  decodeReply,
  type ClientRequest,
  type ClientResult,
  type GroupId,
  type Index,
  type KeyRange,
  type Millis,
  type Revision,
  type Term,
} from '@kvorum/model'
import { openCall } from '../calls/calls.js'
import { isReadElsewhere } from '../calls/remotes.js'
import { exactly, learnRoute } from '../calls/routing.js'
import { noteOracleTerm } from '../state/headers.js'
import { isLagging } from '../state/lag.js'
import type { NodeState, Turn } from '../state/state.js'
import { isAbsorbed } from '../state/membership.js'

/**
 * All that this node holds, up to one revision of the oracle's: what a hash or a snapshot file of several shards is
 * made of.
 *
 *     current() -> G --> every shard's leader: nothing at or below G can come any more, as of its index
 *                    --> the replicas here have applied those indices: everything up to G is here, and more may be
 *
 * Each shard is asked about the range that the map here gives it. One that was split since refuses: its promise would be
 * about what it has left, and nobody would have asked the right half, which may have acknowledged writes of its own.
 */
export interface Standing {
  readonly at: StandsAt
  readonly shards: readonly StandingShard[]
  readonly due: Millis
  readonly reached: Reached
  readonly among: ReadonlySet<GroupId> | null
}

export interface StandsAt {
  readonly revision: Revision
  readonly term: Term
}

/** With the range it had when its leader was asked: whoever reads it elsewhere asks for this one. */
export interface StandingShard {
  readonly group: GroupId
  readonly range: KeyRange
  /** By which everything up to the revision is applied. */
  readonly index: Index
}

/** Null: not in time, or a shard was cut meanwhile. Of shards that are placed elsewhere nothing is here. */
export type Reached = (turn: Turn, at: StandsAt | null, shards: readonly StandingShard[]) => void

/** Those who ask see to it that they are few. `among`: it is only about these shards, of which there is one at least. */
export function standAtCurrent(
  turn: Turn,
  due: Millis,
  reached: Reached,
  among: ReadonlySet<GroupId> | null = null,
): void {
  ask(turn, { kind: 'oracle', ask: { kind: 'current' } }, due, (later, result) => {
    if (!result.ok) {
      reached(later, null, [])
      return
    }
    const { revision, term } = result.value.header
    noteOracleTerm(later.state, term)
    resolveAll(later, { revision, term }, due, reached, among)
  })
}

function resolveAll(
  turn: Turn,
  at: StandsAt,
  due: Millis,
  reached: Reached,
  among: ReadonlySet<GroupId> | null,
): void {
  const shards = turn.state.shards.shards.filter(({ group }) => among?.has(group) ?? true)
  // All that were asked about have been merged into others.
  if (shards.length === 0) return reached(turn, null, [])
  const standing = new Map<GroupId, StandingShard>()
  let next = 0
  let isOver = false
  const askNext = (now: Turn): void => {
    const shard = shards[next++]
    if (shard === undefined) return
    const { group, range } = shard
    const request = { kind: 'resolve', group, revision: at.revision, ranges: exactly(range) } as const
    ask(now, request, due, (later, result) => {
      if (isOver) return
      if (!result.ok && result.error.code === 'staleRoute') {
        isOver = true
        learnRoute(later.state, result.error)
        standAtCurrent(later, due, reached, among)
        return
      }
      const reply = result.ok ? decodeReply(result.value.body) : null
      if (reply?.kind !== 'resolved') {
        isOver = true
        reached(later, null, [])
        return
      }
      standing.set(group, { group, range, index: reply.index })
      askNext(later)
      if (standing.size < shards.length) return
      const all = shards.map(each => standing.get(each.group)!)
      later.state.standings.push({ at, shards: all, due, reached, among })
    })
  }
  for (const most = Math.min(shards.length, askedAtOnce(turn)); next < most;) askNext(turn)
}

/** One member may lead all shards. It refuses what is above its bound, and would refuse so many questions every time. */
const askedAtOnce = ({ state }: Turn): number => Math.ceil(state.options.limits.pendingRequestsMax / 4)

function ask(
  turn: Turn,
  request: ClientRequest,
  due: Millis,
  done: (turn: Turn, result: ClientResult) => void,
): void {
  const call = openCall(turn, { kind: 'own', done }, request, due)
  if (call !== null) turn.routing.push(call)
}

/** Ends those that stand, or stood too long. Called once a turn. */
export function driveStandings(turn: Turn): void {
  const { state } = turn
  if (state.standings.length === 0) return
  const standings = state.standings
  state.standings = []
  for (const standing of standings) {
    const isOutdated = wasMerged(state, standing) || wasSplit(state, standing)
    if (isOutdated && turn.now < standing.due)
      standAtCurrent(turn, standing.due, standing.reached, standing.among)
    else if (!isOutdated && isThere(state, standing)) standing.reached(turn, standing.at, standing.shards)
    else if (turn.now >= standing.due || isLost(state, standing)) standing.reached(turn, null, [])
    else state.standings.push(standing)
  }
}

const wasMerged = (state: NodeState, { shards }: Standing): boolean =>
  shards.some(({ group }) => state.replicas.dissolved.has(group) || isAbsorbed(state, group))

/** Nothing has waited for the right half. */
const wasSplit = (state: NodeState, { shards, among }: Standing): boolean =>
  among === null && shards.length !== state.shards.shards.length

/** Reads of some shards do not wait for a lagging replica: they go to its leader. */
function isThere(state: NodeState, { shards, among }: Standing): boolean {
  return shards.every(({ group, index }) => {
    if (isReadElsewhere(state, group)) return true
    const replica = state.groups.get(group)
    if (replica === undefined || replica.machine.installing) return false
    return replica.machine.applied >= index || (among !== null && isLagging(replica))
  })
}

/** A missing replica comes with the split that makes it. Reads of some shards do not wait for that: they can go elsewhere. */
const isLost = (state: NodeState, { shards, among }: Standing): boolean =>
  shards.some(({ group }) => {
    if (isReadElsewhere(state, group)) return false
    const replica = state.groups.get(group)
    return replica === undefined ? among !== null : replica.quarantined !== null
  })

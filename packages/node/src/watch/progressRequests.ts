import type { Revision } from '@kvorum/model'
import { toldOfOnlyShard } from '../state/headers.js'
import { awaitsOracleMode, inOracleMode } from '../state/membership.js'
import type { Turn } from '../state/state.js'
import { askCurrent } from './asking.js'
import { isHeldBack, isSynced, type ShardHub, type Stream, type Watcher } from './hub.js'
import { shardsOf } from './hubState.js'
import { headerAt, respond } from './publish.js'

/** A request that follows another does not move its target: a client that asks often enough would never get a response. */
export function askProgress(turn: Turn, stream: Stream): void {
  stream.progressAsked = true
  stream.progressDueAt = turn.now + turn.state.options.electionTimeoutMs
  turn.state.hub.unanswered.add(stream)
}

/** A shard that is down, or clients that do not read, can hold up thousands of responses. Checking each in every turn would slow the node. */
export function setAsideIfOverdue({ state, now }: Turn, stream: Stream): void {
  if (now < stream.progressDueAt || stream.heldBackUntil !== null) return
  state.hub.unanswered.delete(stream)
  state.hub.overdue.add(stream)
}

/** Called by the node's housekeeping. */
export function revisitOverdue({ state, now, out }: Turn): void {
  const { hub } = state
  if (hub.overdue.size === 0 || now < hub.revisitAt) return
  hub.revisitAt = now + state.options.electionTimeoutMs
  for (const stream of hub.overdue) hub.unanswered.add(stream)
  hub.overdue.clear()
  out.again = true
}

/** Responds once all watchers have reached the target. Called once a turn until then, or until it is overdue. */
export function answerProgress(turn: Turn, stream: Stream): void {
  if (turn.now >= (stream.heldBackUntil ?? Infinity)) releaseEvents(turn, stream)
  if (stream.progressAt === 'none' && stream.progressAsked) chooseTarget(turn, stream)
  if (typeof stream.progressAt !== 'number' || stream.parked.size > 0) return
  // The response has to cover a watch that waits to be created, unless it waits for this response.
  if (stream.waiting.length > 0 && stream.heldBackUntil === null) return
  const watchers = [...stream.watchers.values()]
  want(turn, watchers, stream.progressAt)
  const revision = watchers.length === 0 ? unwatchedProgress(turn) : leastProgress(turn, watchers)
  if (revision < stream.progressAt) return
  // Clients resume from the last progress, so an earlier one would make them repeat events.
  const passed = Math.max(...watchers.map(({ header }) => header))
  if (revision < passed) holdEventsBack(turn, stream, passed)
  else finishRequest(turn, stream, watchers, revision)
}

/**
 * The watcher of a busy shard can always be ahead of what an idle shard on other nodes has promised. So it pauses while the others
 * catch up, but not for long: their shard may be down.
 */
function holdEventsBack(turn: Turn, stream: Stream, target: Revision): void {
  stream.progressAt = target
  stream.heldBackUntil ??= turn.now + turn.state.options.electionTimeoutMs
  turn.out.again = true
}

function releaseEvents(turn: Turn, stream: Stream): void {
  stream.heldBackUntil = null
  turn.out.again = true
}

function finishRequest(turn: Turn, stream: Stream, watchers: readonly Watcher[], revision: Revision): void {
  stream.progressAt = 'none'
  if (stream.heldBackUntil !== null) releaseEvents(turn, stream)
  // etcd does not respond either while a watch starts in the future.
  if (watchers.every(({ start }) => start <= revision + 1)) respondProgress(turn, stream, watchers, revision)
  if (stream.progressAsked) answerProgress(turn, stream)
}

/**
 * The target is at least what this node has told clients. An idle shard does not know how far the others are, so in oracle mode it is
 * the last revision that the oracle has handed out.
 */
function chooseTarget(turn: Turn, stream: Stream): void {
  const { state } = turn
  stream.progressAsked = false
  if (inOracleMode(state) || awaitsOracleMode(state)) {
    stream.progressAt = 'asked'
    // The oracle's answer may be missing, or belong to an earlier question.
    askCurrent(turn, later => {
      stream.progressAt = state.seen.revision
      later.out.again = true
    })
  } else stream.progressAt = toldOfOnlyShard(state)
}

/** The hubs have already been driven in this turn, so it takes another for them to ask. */
function want(turn: Turn, watchers: readonly Watcher[], revision: Revision): void {
  for (const { shard } of watchers) {
    if (shard.merging === null || shard.merging.wanted >= revision) continue
    shard.merging.wanted = revision
    turn.out.again = true
  }
}

/** Below every target. */
const UNKNOWN = -1

const revisionOf = (turn: Turn, hub: ShardHub): Revision => shardsOf(turn, hub)?.revision ?? UNKNOWN

function leastProgress(turn: Turn, watchers: readonly Watcher[]): Revision {
  const behind = watchers.filter(watcher => !isSynced(watcher))
  if (!behind.every(({ stream, next }) => isHeldBack(stream, next))) return UNKNOWN
  const hubs = [...new Set(watchers.map(({ shard }) => shard))]
  return Math.min(...hubs.map(hub => revisionOf(turn, hub)), ...behind.map(({ next }) => next - 1))
}

function unwatchedProgress(turn: Turn): Revision {
  const { hub, shards, seen } = turn.state
  const first = hub.shards.get(shards.shards[0]!.group)
  return Math.max(seen.revision, first === undefined ? UNKNOWN : revisionOf(turn, first))
}

function respondProgress(turn: Turn, stream: Stream, watchers: readonly Watcher[], revision: Revision): void {
  for (const watcher of watchers) watcher.header = revision
  const group = watchers[0]?.shard.groups[0] ?? turn.state.shards.shards[0]!.group
  respond(turn, stream, { kind: 'progress', header: headerAt(turn, group, revision), watchId: -1 })
}

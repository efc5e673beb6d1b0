import {
  ALL_KEYS,
  encodeReply,
  META_GROUP,
  refuse,
  TRUSTED,
  type ClientRequest,
  type ClientResult,
  type KeyRange,
  type Revision,
} from '@kvorum/model'
import { encodeMetaCommand, routeRanges, type ShardDescriptor } from '@kvorum/placement'
import { answerCall, failCall, finishCall, openCall, type Call } from '../calls/calls.js'
import { askPart } from '../calls/gather.js'
import { learnRoute } from '../calls/routing.js'
import { noteOracleTerm } from '../state/headers.js'
import { leads, metaOf } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { after } from '../transactions/later.js'

/**
 * A compaction of several shards applies to one revision of the whole cluster. It goes into the meta group's log first,
 * and into each shard's once the shard is resolved up to that revision. Otherwise a late write at or below it would be
 * kept by some replicas and not by others.
 *
 *     current() --> not above it --> meta group's log --> every shard: resolve, compact --> answer
 *
 * The leader of a shard that is behind the meta group catches up in the background, so a compaction finishes even without
 * the node that began it.
 */
type CompactRequest = Extract<ClientRequest, { kind: 'compact' }>

export function compactShards(turn: Turn, call: Call, request: CompactRequest): void {
  askPart(turn, call, { kind: 'oracle', ask: { kind: 'current' } }, META_GROUP, (later, result) => {
    if (!result.ok) finishCall(later, call, result)
    else if (request.revision > result.value.header.revision) failCall(later, call, 'futureRevision')
    else if (request.revision <= compactedHere(later)) {
      finishCall(later, call, refuse('compacted', { compactRevision: compactedHere(later) }))
    } else {
      const { header } = result.value
      noteOracleTerm(later.state, header.term)
      decide(later, call, request, header)
    }
  })
}

/** Includes compactions from when there was one shard, which only that shard's log recorded. */
const compactedHere = ({ state }: Turn): Revision =>
  Math.max(0, ...[...state.groups.values()].map(({ machine }) => machine.shard?.compactRevision ?? 0))

function decide(
  turn: Turn,
  call: Call,
  asked: CompactRequest,
  header: { readonly revision: Revision; readonly term: number },
): void {
  const { revision, physical } = asked
  const command = encodeMetaCommand({ kind: 'compact', revision })
  call.mayHaveEffect = true
  askPart(turn, call, { kind: 'meta', command }, META_GROUP, (later, result) => {
    if (!result.ok && result.error.code === 'shardBusy') {
      // Shards are being merged.
      after(later, later.state.options.heartbeatMs, now => decide(now, call, asked, header))
      return
    }
    if (!result.ok) {
      finishCall(later, call, result)
      return
    }
    const request = { kind: 'compact', revision, physical, resolved: true } as const
    compactRange(later, call, ALL_KEYS, request, (now, done) => {
      if (!done.ok) finishCall(now, call, done)
      else answerCall(now, call, header, encodeReply({ kind: 'done' }))
    })
  })
}

/** Time for the local map to catch up with a shard that has reported a split. */
const RETRY_MS = 10

/** Compacts the shards that now have these keys. One that was split since the local map refuses, and its halves are asked. */
function compactRange(
  turn: Turn,
  call: Call,
  range: KeyRange,
  request: CompactRequest,
  done: (turn: Turn, result: ClientResult) => void,
): void {
  const parts = routeRanges(turn.state.shards, [range])
  let left = parts.length
  const compacted = (later: Turn, result: ClientResult): void => {
    if (!result.ok || --left === 0) done(later, result)
  }
  for (const { shard, ranges } of parts) {
    const part = { group: shard.group, range: ranges[0]! }
    compactShard(turn, call, part, request, (later, result) => {
      if (result.ok || result.error.code !== 'staleRoute') {
        compacted(later, result)
        return
      }
      learnRoute(later.state, result.error)
      after(later, RETRY_MS, now => {
        if (!call.done) compactRange(now, call, part.range, request, compacted)
      })
    })
  }
}

function compactShard(
  turn: Turn,
  call: Call,
  { group, range }: Pick<ShardDescriptor, 'group' | 'range'>,
  request: CompactRequest,
  done: (turn: Turn, result: ClientResult) => void,
): void {
  const { revision } = request
  // A shard that was split refuses `range`. One that was merged compacts more than that.
  const ranges = [range, ALL_KEYS]
  askPart(turn, call, { kind: 'resolve', group, revision, ranges }, group, (later, resolved) => {
    if (!resolved.ok) {
      done(later, resolved)
      return
    }
    askPart(later, call, request, group, (now, result) => {
      // Its leader may have been quicker.
      const isDone = !result.ok && result.error.code === 'compacted'
      done(now, isDone ? resolved : result)
    })
  })
}

/**
 * A merge needs both shards compacted alike, and holds up all other compactions. A leader of an older release may have compacted
 * only the left half of the first split, so the right shard follows the left one.
 */
function wantedCompaction(state: NodeState, { id }: Group): Revision {
  const meta = metaOf(state)
  if (meta === null) return 0
  const { merge, compacted } = meta
  if (merge?.right !== id) return compacted
  const left = state.groups.get(merge.left)?.machine.shard ?? null
  return left === null || left.epoch >= merge.epoch ? compacted : Math.max(compacted, left.compactRevision)
}

/** Part of the duties. */
export function driveShardCompaction(turn: Turn, group: Group): void {
  const { shard } = group.machine
  const compacted = wantedCompaction(turn.state, group)
  if (shard === null || group.revisions === null || !leads(group) || compacted <= shard.compactRevision)
    return
  if (shard.guard.corrupt || group.own.compact?.done === false) return
  const due = turn.now + turn.state.options.electionTimeoutMs * 2
  const request: CompactRequest = {
    kind: 'compact',
    revision: compacted,
    physical: false,
    resolved: true,
    authority: TRUSTED,
  }
  const call = openCall(turn, { kind: 'own', done: () => undefined }, request, due)
  if (call === null) return
  group.own.compact = call
  const range = { group: group.id, range: shard.range }
  compactShard(turn, call, range, request, (later, result) => finishCall(later, call, result))
}

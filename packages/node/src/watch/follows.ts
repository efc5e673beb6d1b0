import {
  encodeReply,
  FIRST_LEVEL,
  LIMITS,
  REPLY_KINDS,
  type ClientRequest,
  type Level,
  type Reply,
} from '@kvorum/model'
import { readHistory, type Machine } from '@kvorum/machine'
import { resolvedByLog } from '@kvorum/placement'
import { answerCall, failCall, finishCall, type Call } from '../calls/calls.js'
import { callMoved } from '../calls/moved.js'
import { hasKeysOf } from '../calls/routing.js'
import { awaitLeader } from '../calls/stages.js'
import { shardOfGroup } from '../state/groupMachine.js'
import { headerTerm } from '../state/headers.js'
import { leads, levelOf } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { takeReadView } from '../store/readView.js'
import { runTask } from '../store/tasks.js'
import { recentWritesFor } from './recentWrites.js'

/**
 * What other nodes ask for watches of a shard that they have no replica of: how far it is (they wait here until
 * something happens), and what has happened.
 *
 * How far a shard is, is said by what its log has applied (resolvedByLog), so it holds whoever leads. It is said of the
 * range that was asked about, while the shard has it: after a split the right half has a leader and a log of its own.
 */
export function queueFollow(turn: Turn, group: Group, call: Call): void {
  if (group.follows.length >= LIMITS.followsPerShardMax) {
    failCall(turn, call, 'tooManyRequests')
    return
  }
  group.follows.push(call)
  driveFollows(turn, group)
}

/** Answers those that have something to hear, or have waited long enough. After applying, and among the duties. */
export function driveFollows(turn: Turn, group: Group): void {
  if (group.follows.length === 0) return
  const waiting = group.follows
  group.follows = []
  for (const call of waiting) if (!call.done && !answerFollow(turn, group, call)) group.follows.push(call)
}

function answerFollow(turn: Turn, group: Group, call: Call): boolean {
  const { machine } = group
  const shard = shardOfGroup(group)
  if (!leads(group)) awaitOrRefuse(turn, group, call)
  else if (group.quarantined !== null) failCall(turn, call, 'quarantined')
  else if (!hasKeysOf(group, call.request)) callMoved(turn, group, call)
  else if (shard === null || machine.installing) return false
  else return answerNews(turn, group, shard, call)
  return true
}

function answerNews(turn: Turn, group: Group, shard: Machine, call: Call): boolean {
  const { after, range } = call.request as FollowRequest
  const { applied: index, revisions } = group.machine
  const { revision: last, compactRevision, authFence: fence } = shard
  const knowsWrites = levelOfCaller(turn.state, call) >= WRITES_FROM_LEVEL
  const recent = knowsWrites && after > 0 ? recentWritesFor(group, shard, range) : null
  // Watchers of an idle shard have to get past a compaction before its next write, or they would seem to have missed events.
  const revision = resolvedByLog(
    revisions.transactions,
    Math.max(last, compactRevision, recent?.highest ?? 0),
  )
  if (after > 0 && revision <= after && turn.now - call.arrived < LIMITS.followMs) return false
  const writes = recent?.writes.filter(write => write.revision > after && write.revision <= revision) ?? []
  const reply: Reply = knowsWrites
    ? { kind: 'followedWrites', index, compactRevision, fence, last, writes }
    : { kind: 'followed', index, compactRevision, fence }
  answerCall(turn, call, { revision, term: headerTerm(turn.state) }, encodeReply(reply))
  return true
}

const WRITES_FROM_LEVEL = REPLY_KINDS.levels['followedWrites']!

/** The highest level that both ends know. A peer's call is never forwarded, so the peer that sent it also reads the reply. */
function levelOfCaller(state: NodeState, { origin }: Call): Level {
  const own = levelOf(state)
  return origin.kind === 'peer' ? Math.min(own, state.peers.get(origin.node)?.level ?? FIRST_LEVEL) : own
}

type FollowRequest = Extract<ClientRequest, { kind: 'follow' }>

function awaitOrRefuse(turn: Turn, group: Group, call: Call): void {
  if (call.origin.kind === 'peer') failCall(turn, call, 'notLeader')
  else awaitLeader(turn, group, call)
}

const HISTORY_REVISIONS = 1_000
const HISTORY_BYTES_MAX = LIMITS.frameBytesMax - LIMITS.requestOverheadBytes

/** What it asks for is applied here, and nothing at or below `to` comes behind it. */
export function serveHistory(
  turn: Turn,
  group: Group,
  call: Call,
  request: Extract<ClientRequest, { kind: 'history' }>,
): void {
  const shard = shardOfGroup(group)
  if (shard === null || group.machine.installing) {
    awaitOrRefuse(turn, group, call)
    return
  }
  if (!hasKeysOf(group, request)) {
    callMoved(turn, group, call)
    return
  }
  const { from, to, range, prev, bytesMax } = request
  const header = { revision: to, term: headerTerm(turn.state) }
  // Of what a shard has applied its last revision is the greatest.
  if (shard.revision < from) {
    answerCall(turn, call, header, encodeReply({ kind: 'history', events: [], next: to + 1 }))
    return
  }
  const { reader, view } = takeReadView(turn, shard)
  const bounds = { revisionsMax: HISTORY_REVISIONS, bytesMax: Math.min(bytesMax, LIMITS.pageBytesMax) }
  runTask(turn, {
    group: group.id,
    view,
    step: readHistory(reader, from, to, bounds, { range, prev }),
    done: (later, page) => {
      if (!page.ok) finishCall(later, call, page)
      else {
        const { events, next } = page.value
        // What is above the shard's last revision was not looked at, and there is nothing.
        const end = next > Math.min(to, reader.revision) ? to + 1 : next
        const body = encodeReply({ kind: 'history', events, next: end })
        // A revision is whole, and no larger message goes to another node.
        if (body.length > HISTORY_BYTES_MAX) failCall(later, call, 'responseTooLarge')
        else answerCall(later, call, header, body)
      }
    },
    failed: later => {
      if (!call.done) awaitOrRefuse(later, group, call)
    },
    isOver: () => call.done,
    holdsLayers: false,
  })
}

import {
  createStageTimes,
  decodeReply,
  IdMap,
  isJudged,
  ok,
  plainAnswer,
  refuse,
  type ClientRequest,
  type ClientResult,
  type ErrorCode,
  type GroupId,
  NO_LEASE,
  type LeaseId,
  type Millis,
  type NodeId,
  type Outcome,
  type Reply,
  type ReplyHeader,
  type RequestId,
  type Revision,
  type Stage,
  type StageTimes,
  type StoreHash,
  type Term,
  type Witness,
} from '@kvorum/model'
import { hurryNews } from '@kvorum/raft'
import { keepTerm, noteTold, withLatestHeader } from '../state/headers.js'
import { membersKnown } from '../state/membership.js'
import { note, sendTo, type Turn } from '../state/state.js'
import { fenceApplied } from './authFences.js'
import { Deadlines, NO_SLOT, type Timed } from './deadlines.js'
import { EXTENSION_MS, isStillWorking } from './extensions.js'
import { enterStage } from './stages.js'

/**
 * A request on its way through this node: where it came from, and whether it may already have had an effect.
 * Every call ends exactly once, with `finishCall`.
 */
export interface Call extends Timed {
  readonly origin: Origin
  readonly request: ClientRequest
  readonly arrived: Millis
  /** Where it is, since when, and how long it was elsewhere; see stages.ts. */
  stage: Stage
  since: Millis
  readonly times: StageTimes
  /** The group it was routed to; null until routed. */
  group: GroupId | null
  /** The id under which it was sent on; null while it is here. */
  forward: number | null
  /** Once true, a lost call is 'unknown' and is never sent again. */
  mayHaveEffect: boolean
  /** An earlier sending of it was lost on the way: what refuses a later one says nothing about that. */
  sentBefore: boolean
  /** The revision that the oracle gave it, on its way into the log of this leadership; null: none. */
  stamp: Revision | null
  /** A write that has waited for the locks of a transaction. */
  metLock: boolean
  /** The lease that the leader has to vouch for when it proposes this write, if any; see leasedWrites.ts. */
  borrows: LeaseId
  /** What a read and its parts have fetched from the store; see storeReads.ts. */
  fetchedBytes: number
  /** Calls that were made to answer this one; see gather.ts. */
  parts: Call[]
  done: boolean
}

export type Origin =
  | { readonly kind: 'client'; readonly id: RequestId; readonly deferrable: boolean }
  | { readonly kind: 'peer'; readonly node: NodeId; readonly id: number; readonly witness: Witness | null }
  /** The node itself (expired leases, announcements): nobody waits for the answer. */
  | { readonly kind: 'self' }
  /** A group's leader wants to know that it knows the members; see membershipDuty.ts. */
  | { readonly kind: 'members'; readonly group: GroupId; readonly term: Term }
  /** A part of what this node does to answer another call; it ends with it. See gather.ts. */
  | {
      readonly kind: 'part'
      readonly parent: Call
      readonly done: (turn: Turn, result: ClientResult) => void
    }
  /** A question of the node's own; whoever asked it hears of its end. */
  | { readonly kind: 'own'; readonly done: (turn: Turn, result: ClientResult) => void }
  /** The hash of another node's data, for a comparison of this node's; see comparison.ts. */
  | {
      readonly kind: 'hash'
      readonly node: NodeId
      readonly answers: Map<NodeId, StoreHash | null>
      readonly busy: Set<NodeId>
    }

export interface Calls {
  readonly byRequest: IdMap<Call>
  readonly deadlines: Deadlines<Call>
  /** Sent on to another node, by the id that travels with them. */
  readonly forwarded: IdMap<{ readonly call: Call; readonly to: NodeId }>
  nextForward: number
  /** Calls that have not ended, ... */
  open: number
  /** ...and those among them that follow a shard: they stand here all the time, and have a bound of their own. */
  following: number
  /** Other nodes wait for the answers of so many; those that follow a shard do not count. */
  ofPeers: number
}

export const createCalls = (firstForward: number): Calls => ({
  byRequest: new IdMap(),
  deadlines: new Deadlines(),
  forwarded: new IdMap(),
  nextForward: firstForward,
  open: 0,
  following: 0,
  ofPeers: 0,
})

/** Takes a request in, or null when the node holds as many as it may (the caller has been answered then). */
export function openCall(turn: Turn, origin: Origin, request: ClientRequest, due: Millis): Call | null {
  const { calls, options } = turn.state
  const call: Call = {
    origin,
    request,
    due,
    arrived: turn.now,
    stage: 'leader',
    since: turn.now,
    times: createStageTimes(),
    group: null,
    forward: null,
    mayHaveEffect: false,
    sentBefore: false,
    stamp: null,
    metLock: false,
    borrows: NO_LEASE,
    fetchedBytes: 0,
    parts: [],
    done: false,
    slot: NO_SLOT,
  }
  count(calls, call, 1)
  const isForeign = origin.kind === 'client' || origin.kind === 'peer'
  if (calls.open - calls.following > options.limits.pendingRequestsMax && isForeign) {
    failCall(turn, call, 'tooManyRequests')
    return null
  }
  if (origin.kind === 'client') calls.byRequest.set(origin.id, call)
  calls.deadlines.add(call)
  return call
}

/** Nothing keeps it but whoever still works on it. */
function forget(calls: Calls, call: Call): void {
  call.done = true
  count(calls, call, -1)
  calls.deadlines.remove(call)
  if (call.forward !== null) calls.forwarded.delete(call.forward)
}

function count(calls: Calls, { request, origin }: Call, by: 1 | -1): void {
  calls.open += by
  if (request.kind === 'follow') calls.following += by
  else if (origin.kind === 'peer') calls.ofPeers += by
}

export function answerCall(turn: Turn, call: Call, header: ReplyHeader, body: Uint8Array): void {
  finishCall(turn, call, ok({ header: keepTerm(turn.state, header), body }))
}

/** The same with a reply that need not be bytes, which for a large one is most of the work. */
export function answerPlainly(turn: Turn, call: Call, header: ReplyHeader, reply: Reply): void {
  finishCall(turn, call, ok(plainAnswer(keepTerm(turn.state, header), reply)))
}

export function failCall(
  turn: Turn,
  call: Call,
  code: ErrorCode,
  outcome: Outcome = 'notApplied',
  detail?: string,
): void {
  finishCall(turn, call, refuse(code, { outcome, ...(detail === undefined ? {} : { detail }) }))
}

export function finishCall(turn: Turn, call: Call, last: ClientResult): void {
  if (call.done) return
  const result = call.sentBefore ? ofAllSendings(last) : isUnproven(call, last) ? refuse('tooOld') : last
  const { calls } = turn.state
  forget(calls, call)
  if (call.parts.length > 0) endParts(turn, call)
  switch (call.origin.kind) {
    case 'client':
      calls.byRequest.delete(call.origin.id)
      if (result.ok) noteTold(turn.state, result.value.header.revision)
      enterStage(call, 'reply', turn.now)
      turn.out.replies.push({
        id: call.origin.id,
        result: withLatestHeader(turn.state, call.request, result),
        arrived: call.arrived,
        times: call.times,
      })
      return
    case 'peer':
      sendTo(turn, call.origin.node, { kind: 'reply', id: call.origin.id, result })
      showAtOnce(turn, call, call.origin.node)
      return
    case 'members':
      if (result.ok) membersKnown(turn.state, call.origin.group, call.origin.term)
      return
    case 'part':
      if (!call.origin.parent.done) call.origin.done(turn, result)
      return
    case 'own':
      call.origin.done(turn, result)
      return
    case 'hash':
      call.origin.answers.set(call.origin.node, hashIn(result))
      if (!result.ok && result.error.code === 'tooManyRequests') call.origin.busy.add(call.origin.node)
      return
    case 'self':
      if (result.ok && call.request.kind === 'authFence') fenceApplied(turn.state.authFences, call.request)
      if (call.request.kind === 'meta') {
        const soon = turn.now + 2 * turn.state.options.heartbeatMs
        turn.state.metaCommandUntil = Math.min(turn.state.metaCommandUntil, soon)
      }
      if (!result.ok && result.error.outcome === 'unknown') {
        note(turn, 'info', 'An internal request timed out; retrying', { request: call.request.kind })
      }
  }
}

/** Whoever asked may look for its change at that node next. */
function showAtOnce({ state, touched }: Turn, { group: id, request }: Call, to: NodeId): void {
  const group = id === null || request.kind === 'read' ? undefined : state.groups.get(id)
  if (group?.raft?.role !== 'leader') return
  const replica = group.raft.config.replicas.find(({ node }) => node === to)
  if (replica !== undefined && hurryNews(group.raft, replica.id)) touched.add(group)
}

/** Nobody wants to hear of them any more. */
function endParts(turn: Turn, { parts }: Call): void {
  const { calls } = turn.state
  for (const part of parts) {
    if (part.done) continue
    forget(calls, part)
    endParts(turn, part)
  }
}

function hashIn(result: ClientResult): StoreHash | null {
  const reply = result.ok ? decodeReply(result.value.body) : null
  return reply?.kind === 'hashed' ? reply : null
}

/** No majority has answered: what a client that takes older values wants to know is not how long that took. */
const isUnproven = ({ origin, request }: Call, result: ClientResult): boolean =>
  origin.kind === 'client' &&
  request.kind === 'read' &&
  request.maxAgeMs !== undefined &&
  !result.ok &&
  UNANSWERED.has(result.error.code)

const UNANSWERED: ReadonlySet<ErrorCode> = new Set(['noLeader', 'timeout', 'timeoutConnectionLost'])

function ofAllSendings(result: ClientResult): ClientResult {
  if (result.ok || result.error.outcome !== 'notApplied' || isJudged(result.error.code)) return result
  return { ok: false, error: { ...result.error, outcome: 'unknown' } }
}

/** Ends what has waited long enough. */
export function expireCalls(turn: Turn): void {
  const { calls } = turn.state
  for (let call = calls.deadlines.take(turn.now); call !== null; call = calls.deadlines.take(turn.now)) {
    if (isStillWorking(turn, call)) {
      call.due = turn.now + EXTENSION_MS
      calls.deadlines.add(call)
    } else {
      failCall(turn, call, 'timeout', call.mayHaveEffect ? 'unknown' : 'notApplied')
    }
  }
}

export const nextDeadline = (calls: Calls): Millis => calls.deadlines.next

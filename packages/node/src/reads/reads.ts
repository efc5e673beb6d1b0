import {
  encodeReply,
  passesFence,
  type ClientRequest,
  type Index,
  type Millis,
  type Revision,
} from '@kvorum/model'
import { servesDenseReads } from '@kvorum/placement'
import { readIndex, type ReadState } from '@kvorum/raft'
import { answerCall, failCall, type Call } from '../calls/calls.js'
import { callMoved } from '../calls/moved.js'
import { hasKeysOf } from '../calls/routing.js'
import { awaitLeader, enterStage } from '../calls/stages.js'
import { mayReadBefore } from '../consensus/longCommands.js'
import { renewLease } from '../leases/leases.js'
import { timeToLive } from '../leases/timeToLive.js'
import { proofBegins, proofGiven, wantsProof } from '../revisions/leaderRevisions.js'
import { headerTerm } from '../state/headers.js'
import { leads } from '../state/membership.js'
import { takeId, type Group, type Turn } from '../state/state.js'
import { lendSession } from '../transactions/lending.js'
import { serveTransactionRead } from '../transactions/parts.js'
import { serveHistory } from '../watch/follows.js'
import { readLocally } from './localReads.js'
import { readAtOneRevision } from './oracleReads.js'
import { serveRows } from './shardRows.js'
import type { Resolution } from './resolution.js'

/**
 * Linearizable reads (thesis 6.4): all that arrived in one turn share one round. The round's index is taken
 * and confirmed after they arrived; when the state machine has applied it, they are served from here.
 */
export interface Reads {
  /** Not asked for yet. */
  queued: Call[]
  /** Asked; by the round's context. */
  readonly asked: Map<number, Round>
  /** Confirmed; waiting for the state machine. Ascending by index. */
  confirmed: (Round & { readonly index: Index })[]
  /** Reads of one revision; each waits until everything at or below it is applied here, at its index. */
  at: { readonly index: Index; readonly call: Call }[]
  /** What serializable reads may have seen before a snapshot was installed, here or elsewhere: no later one may see less. */
  seen: Revision
  /** What was confirmed to anybody by `askedAt` is in the state machine, once it has applied `index`; see agedReads.ts. */
  proven: { readonly askedAt: Millis; readonly index: Index }
  /** When the last round began. */
  askedAt: Millis
  /** A round is to begin though no call waits for it. */
  renews: boolean
  readonly resolution: Resolution
}

interface Round {
  readonly askedAt: Millis
  readonly calls: readonly Call[]
}

/** Whatever waits to be read here, to be read elsewhere. */
export function takeReads({ reads }: Group): Call[] {
  const calls = [
    ...reads.queued,
    ...[...reads.asked.values()].flatMap(round => round.calls),
    ...reads.confirmed.flatMap(read => read.calls),
    ...reads.at.map(read => read.call),
  ]
  reads.queued = []
  reads.asked.clear()
  reads.confirmed = []
  reads.at = []
  return calls
}

export const createReads = (): Reads => ({
  queued: [],
  asked: new Map(),
  confirmed: [],
  at: [],
  seen: 0,
  proven: { askedAt: -Infinity, index: 0 },
  askedAt: -Infinity,
  renews: false,
  resolution: { promised: null, waiting: null },
})

/** The snapshot that came meanwhile may be older than what was read. */
export const hasReadNewer = ({ reads, machine }: Group): boolean =>
  machine.shard !== null && machine.shard.revision < reads.seen

export function queueRead(turn: Turn, group: Group, call: Call): void {
  group.reads.queued.push(call)
  turn.touched.add(group)
}

/** Starts one round for everything queued. */
export function askReads(turn: Turn, group: Group): void {
  const { reads, raft } = group
  const proof = wantsProof(group) || reads.renews
  reads.renews = false
  if (raft === null || (reads.queued.length === 0 && !proof)) return
  const calls = reads.queued.filter(call => !call.done)
  reads.queued = []
  if (calls.length === 0 && !proof) return
  const context = takeId(turn.state)
  const refusal = readIndex(raft, turn.now, context)
  if (refusal === null) {
    reads.asked.set(context, { askedAt: turn.now, calls })
    reads.askedAt = turn.now
    proofBegins(group, context)
    for (const call of calls) enterStage(call, 'confirm', turn.now)
    turn.state.counters.readRounds++
    turn.state.counters.reads += calls.length
  } else {
    for (const call of calls) awaitLeader(turn, group, call)
  }
}

export function readsConfirmed(turn: Turn, group: Group, read: ReadState): void {
  const { reads } = group
  const round = reads.asked.get(read.context)
  if (round === undefined) return
  const { calls } = round
  reads.asked.delete(read.context)
  if (read.index !== null) proofGiven(turn, group, read.context)
  if (read.index === null) {
    for (const call of calls) awaitLeader(turn, group, call)
    return
  }
  if (read.index > group.machine.applied) for (const call of calls) enterStage(call, 'catchUp', turn.now)
  // Of those that only prove something, the oldest is through first.
  if (calls.length === 0 && reads.confirmed.some(waiting => waiting.calls.length === 0)) return
  reads.confirmed.push({ index: read.index, ...round })
  serveReads(turn, group)
}

/** Serves what the state machine has caught up with, or what may see it as it was before a long command. */
export function serveReads(turn: Turn, group: Group): void {
  const { reads, machine } = group
  if (machine.installing) return
  serveReadsAt(turn, group)
  if (reads.confirmed.length === 0) return
  const waiting = reads.confirmed
  reads.confirmed = []
  for (const read of waiting) {
    if (read.index <= machine.applied) {
      if (read.askedAt > reads.proven.askedAt) reads.proven = { askedAt: read.askedAt, index: read.index }
      for (const call of read.calls) serve(turn, group, call)
    } else if (mayReadBefore(group, read.index)) {
      const left = read.calls.filter(call => !maySeeBefore(group, call))
      if (left.length > 0) reads.confirmed.push({ ...read, calls: left })
      for (const call of read.calls) if (maySeeBefore(group, call)) serve(turn, group, call)
    } else {
      reads.confirmed.push(read)
    }
  }
}

/**
 * A leader has promised that everything at or below the revision is applied at `index`. A long command that is hidden
 * here may be one of those: it is waited for.
 */
export function readAt(turn: Turn, group: Group, call: Call, index: Index): void {
  group.reads.at.push({ index, call })
  if (index <= group.machine.applied) serveReads(turn, group)
  else enterStage(call, 'catchUp', turn.now)
}

function serveReadsAt(turn: Turn, group: Group): void {
  const { reads, machine } = group
  if (reads.at.length === 0) return
  const due = reads.at.filter(({ index }) => index <= machine.applied)
  reads.at = reads.at.filter(({ index, call }) => index > machine.applied && !call.done)
  for (const { call } of due) serve(turn, group, call)
}

/**
 * A lease is kept alive only by a leader that knows of every revocation in the log: one that has applied an entry of
 * its own term proposed all that came behind it. An earlier leader's may be the long command itself. That leader may also have served
 * rows from further into the command.
 */
const maySeeBefore = (group: Group, { request }: Call): boolean =>
  request.kind === 'rows'
    ? group.machine.appliedTerm === group.ledTerm
    : request.kind !== 'leaseKeepAlive' || group.leases?.armed === true

function serve(turn: Turn, group: Group, call: Call): void {
  if (call.done) return
  if (group.quarantined !== null) {
    failCall(turn, call, 'quarantined', 'notApplied', group.quarantined)
    return
  }
  // The node that asks looks after the rights of its watches.
  if (call.request.kind === 'history') {
    serveHistory(turn, group, call, call.request)
    return
  }
  if (call.request.kind === 'rows') {
    serveRows(turn, group, call, call.request)
    return
  }
  // What the part of a transaction is read for was allowed when it was prepared.
  if (call.request.kind !== 'transactionRead' && isOutdated(group, call.request)) {
    failCall(turn, call, 'authOutdated')
    return
  }
  if (!hasKeysOf(group, call.request)) {
    callMoved(turn, group, call)
    return
  }
  switch (call.request.kind) {
    case 'transactionRead':
      serveTransactionRead(turn, group, call, call.request)
      return
    case 'read':
      // The switch came in front of this read: the shard's last revision says nothing of other shards.
      if (call.request.at === undefined && !servesDenseReads(group.machine.revisions.mode))
        readAtOneRevision(turn, call)
      else readLocally(turn, group, call)
      return
    case 'sessionLend':
      lendSession(turn, group, call, call.request)
      return
    case 'barrier':
      answerCall(turn, call, { revision: 0, term: headerTerm(turn.state) }, encodeReply({ kind: 'done' }))
      return
    case 'leaseKeepAlive':
    case 'leaseTimeToLive':
      if (group.machine.shard?.guard.corrupt === true) failCall(turn, call, 'corrupt')
      // The clock of leases is the leader's; if it is not here any more, the next leader is asked.
      else if (!leads(group)) awaitLeader(turn, group, call)
      else if (call.request.kind === 'leaseKeepAlive') renewLease(turn, group, call, call.request.id)
      else timeToLive(turn, group, call, call.request)
      return
    default:
      failCall(turn, call, 'internal')
  }
}

/** Users or roles have changed since the request was allowed: this shard knows of something newer. */
export function isOutdated(group: Group, { authority }: ClientRequest): boolean {
  const { shard } = group.machine
  return shard !== null && !passesFence(shard.authFence, authority?.fence ?? null)
}

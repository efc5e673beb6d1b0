import { decodeReply, LIMITS, type ClientResult, type Revision } from '@kvorum/model'
import { openCall, type Call } from '../calls/calls.js'
import { noteOracleTerm } from '../state/headers.js'
import type { Turn } from '../state/state.js'

/**
 * All shards that this node leads, and all transactions that it coordinates, ask the oracle in one question, and what comes up
 * meanwhile is in the next. Their entries then reach the logs together, in one write to the disk and one message to each peer.
 */
export interface PooledAsks {
  readonly waiting: PooledAsk[]
  /** The last question; null: there was none. */
  call: Call | null
}

interface PooledAsk {
  readonly count: number
  /** With the first of its revisions; null: the oracle did not answer. */
  readonly done: (turn: Turn, first: Revision | null) => void
}

export const createPooledAsks = (): PooledAsks => ({ waiting: [], call: null })

/** A question that takes longer holds up no others: the oracle may be far away, or the question lost. */
const HOLDS_MS = 10

/** When those that wait are sent at the latest. */
export const nextPooledAsk = ({ waiting, call }: PooledAsks): number =>
  waiting.length === 0 ? Infinity : call?.done === false ? call.arrived + HOLDS_MS : 0

export function sendPooledAsks(turn: Turn): void {
  const { asks: pool, options } = turn.state
  if (turn.now < nextPooledAsk(pool)) return
  const asks: PooledAsk[] = []
  let count = 0
  for (const ask of pool.waiting) {
    if (count + ask.count > LIMITS.revisionsPerAskMax) break
    asks.push(ask)
    count += ask.count
  }
  pool.waiting.splice(0, asks.length)
  const origin = {
    kind: 'own',
    done: (later: Turn, result: ClientResult) => share(later, asks, result),
  } as const
  pool.call = openCall(
    turn,
    origin,
    { kind: 'oracle', ask: { kind: 'alloc', count } },
    turn.now + options.electionTimeoutMs * 2,
  )
  if (pool.call !== null) turn.routing.push(pool.call)
}

function share(turn: Turn, asks: readonly PooledAsk[], result: ClientResult): void {
  const reply = result.ok ? decodeReply(result.value.body) : null
  if (result.ok) noteOracleTerm(turn.state, result.value.header.term)
  let first = reply?.kind === 'block' ? reply.first : null
  for (const { count, done } of asks) {
    done(turn, first)
    if (first !== null) first += count
  }
}

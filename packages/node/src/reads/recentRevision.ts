import { rangeCovers, rangesOf, type GroupId, type Index, type KeyRange, type Millis } from '@kvorum/model'
import { routeRanges } from '@kvorum/placement'
import type { Call } from '../calls/calls.js'
import type { Turn } from '../state/state.js'
import { isDueAgain, revisionOf } from './agedReads.js'
import { readAtOneRevision, readStanding } from './oracleReads.js'
import { standAtCurrent, type StandsAt } from './standing.js'

/**
 * Reads that may be so old, where the oracle gives revisions. This node remembers one at which the shards that are read so
 * stand here (see standing.ts), and reads at it until it is too old. The next ones are asked for early, so that whoever reads all
 * the time never waits for one.
 */
export interface RecentRevision {
  /** Null: none was found yet. */
  found: Found | null
  /** Questions that have no answer yet, oldest first. */
  asked: readonly Question[]
  /** When the last one was asked. */
  askedAt: Millis
  /** Shards that were read so, and when last. */
  readonly used: Map<GroupId, Millis>
}

interface Found {
  readonly at: StandsAt
  readonly askedAt: Millis
  readonly indices: ReadonlyMap<GroupId, Index>
  /** What each shard was asked about. A merge may have given it more. */
  readonly ranges: ReadonlyMap<GroupId, KeyRange>
}

interface Question {
  readonly askedAt: Millis
  readonly shards: ReadonlySet<GroupId>
  /** Reads that are answered at what is found. */
  readonly calls: Call[]
}

/** A shard that nobody has read so for longer is not asked about. */
const USED_MS = 10_000

export const createRecentRevision = (): RecentRevision => ({
  found: null,
  asked: [],
  askedAt: -Infinity,
  used: new Map(),
})

/** False: it has to be read like any other. */
export function answersRecently(turn: Turn, call: Call): boolean {
  const { request } = call
  if (request.kind !== 'read' || request.maxAgeMs === undefined) return false
  const { now, state } = turn
  const { recent } = state
  const groups = routeRanges(state.shards, rangesOf(request.op)).map(({ shard }) => shard.group)
  if (groups.length === 0) return false
  for (const group of groups) recent.used.set(group, now)
  const { found } = recent
  const notBefore = now - request.maxAgeMs
  if (found !== null && found.askedAt > notBefore && canAnswer(turn, found, call)) {
    if (isDueAgain(turn, recent.askedAt, request.maxAgeMs)) askAgain(turn)
    readStanding(turn, call, found.at, found.indices, now - found.askedAt)
    return true
  }
  const suits = ({ askedAt, shards }: Question): boolean =>
    askedAt > notBefore && groups.every(group => shards.has(group))
  const question = recent.asked.find(suits) ?? askAgain(turn)
  question.calls.push(call)
  return true
}

const canAnswer = ({ state }: Turn, { at, ranges }: Found, { request }: Call): boolean =>
  request.kind === 'read' &&
  at.revision >= revisionOf(request.op) &&
  routeRanges(state.shards, rangesOf(request.op)).every(
    ({ shard: { group, range } }) => ranges.has(group) && rangeCovers(ranges.get(group)!, range),
  )

function askAgain(turn: Turn): Question {
  const { state, now: askedAt } = turn
  const { recent } = state
  for (const [group, usedAt] of recent.used) if (askedAt - usedAt >= USED_MS) recent.used.delete(group)
  const question: Question = { askedAt, shards: new Set(recent.used.keys()), calls: [] }
  recent.askedAt = askedAt
  recent.asked = [...recent.asked, question]
  const due = askedAt + state.options.electionTimeoutMs * 2
  standAtCurrent(
    turn,
    due,
    (later, at, shards) => {
      recent.asked = recent.asked.filter(each => each !== question)
      const calls = question.calls.filter(({ done }) => !done)
      if (at === null) {
        for (const call of calls) readAtOneRevision(later, call)
        return
      }
      const indices = new Map(shards.map(({ group, index }) => [group, index]))
      const found = {
        at,
        askedAt,
        indices,
        ranges: new Map(shards.map(({ group, range }) => [group, range])),
      }
      if (askedAt > (recent.found?.askedAt ?? -Infinity)) recent.found = found
      for (const call of calls) {
        if (canAnswer(later, found, call))
          readStanding(later, call, at, indices, Math.max(call.arrived - askedAt, 0))
        else readAtOneRevision(later, call)
      }
    },
    question.shards,
  )
  return question
}

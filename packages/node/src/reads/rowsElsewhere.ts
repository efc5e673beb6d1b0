import {
  decodeReply,
  HeldStateLost,
  type ClientRequest,
  type ClientResult,
  type KvError,
  type Revision,
  type ShardRowsRead,
  type StoreAnswer,
  type StoreNeed,
  type StorePage,
  type StoreScan,
} from '@kvorum/model'
import { nextSlice } from '@kvorum/machine'
import type { PlacedPart } from '../state/types.js'

/** Work that sends requests to its own node, one at a time. The driver or the simulator carries them out. */
export type Asking<Value> = Generator<ClientRequest, Value, ClientResult>

/**
 * Reads rows of a held state's shard from the node that leads it (shardRows.ts). No more than what was asked for is in memory.
 * Throws HeldStateLost if the rows may no longer be those that were held.
 */
export function rowsElsewhere({ group, range, index }: PlacedPart): (need: StoreNeed) => Asking<StoreAnswer> {
  let compacted: Revision | null = null
  function* ask(need: StoreNeed): Asking<ShardRowsRead | 'tooLarge'> {
    const result = yield { kind: 'rows', group, range, index, need }
    if (!result.ok && mayBeTooLarge(result.error, need)) return 'tooLarge'
    const reply = result.ok ? decodeReply(result.value.body) : null
    if (reply?.kind !== 'rows') throw new HeldStateLost(`shard ${group} ${whyUnread(result)}`)
    compacted ??= reply.compactRevision
    if (reply.compactRevision !== compacted) throw new HeldStateLost(`shard ${group} was compacted meanwhile`)
    return reply
  }
  const pace: Pace = { gets: FIRST_GETS }
  return need => fetchElsewhere(ask, need, pace)
}

function whyUnread(result: ClientResult): string {
  if (result.ok) return 'gave an unexpected answer'
  return result.error.code === 'staleRoute'
    ? 'was split or merged meanwhile'
    : `did not answer (${result.error.code})`
}

/** Many large values can also overflow the queue to this member, or take too long. */
const mayBeTooLarge = ({ code }: KvError, { gets }: StoreNeed): boolean =>
  code === 'responseTooLarge' ||
  (gets.length > FIRST_GETS && (code === 'timeout' || code === 'timeoutConnectionLost'))

type Ask = (need: StoreNeed) => Asking<ShardRowsRead | 'tooLarge'>

/** How many rows are looked up in one request. It follows their size, since each may hold a large value. */
interface Pace {
  gets: number
}

const FIRST_GETS = 16
/** As many as a page of changes needs. Large values that follow small ones are all in the leader's memory at once. */
const GETS_MAX = 128

function* fetchElsewhere(ask: Ask, { gets, scans }: StoreNeed, pace: Pace): Asking<StoreAnswer> {
  const values: (Uint8Array | null)[] = []
  // One after the other, and in order: a version moves from the row that is asked for first to the next.
  while (values.length < gets.length) {
    const some = yield* getElsewhere(ask, gets.slice(values.length, values.length + pace.gets))
    values.push(...some)
    const bytes = some.reduce((sum, value) => sum + (value?.length ?? 0), 0)
    pace.gets = Math.min(GETS_MAX, nextSlice(pace.gets, (bytes * pace.gets) / some.length))
  }
  return { values, pages: scans.length === 0 ? [] : yield* scanElsewhere(ask, scans) }
}

function* getElsewhere(ask: Ask, gets: readonly Uint8Array[]): Asking<readonly (Uint8Array | null)[]> {
  const read = yield* ask({ gets, scans: [] })
  if (read !== 'tooLarge') return read.values
  if (gets.length === 1) throw new HeldStateLost('a row is too large for a message between nodes')
  const half = gets.length >> 1
  return [...(yield* getElsewhere(ask, gets.slice(0, half))), ...(yield* getElsewhere(ask, gets.slice(half)))]
}

/** Pages of one need are of one moment. A page without rows that goes on is no page: the scan is asked on. */
function* scanElsewhere(ask: Ask, scans: readonly StoreScan[]): Asking<StorePage[]> {
  const read = yield* ask({ gets: [], scans })
  if (read === 'tooLarge') throw new HeldStateLost('a page is too large for a message between nodes')
  const pages: StorePage[] = []
  for (const [at, first] of read.pages.entries()) {
    let page = first
    while (page.rows.length === 0 && page.next !== null) {
      // Rows of other shards lie only between those of a history, which is asked for alone.
      if (scans.length > 1) throw new HeldStateLost('a read of several ranges returned an empty page')
      const more = yield* ask({ gets: [], scans: [{ ...scans[at]!, gte: page.next }] })
      if (more === 'tooLarge') throw new HeldStateLost('a page is too large for a message between nodes')
      page = more.pages[0]!
    }
    pages.push({ rows: page.rows, more: page.next !== null })
  }
  return pages
}

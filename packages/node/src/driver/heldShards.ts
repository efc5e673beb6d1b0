import {
  decodeReply,
  HeldStateLost,
  LIMITS,
  type ClientRequest,
  type ClientResult,
  type HeldShard,
  type KvError,
  type Revision,
  type ShardRowsRead,
  type StoreAnswer,
  type StoreNeed,
  type StorePage,
  type StoreScan,
} from '@kvorum/model'
import { groupKey, nextSlice } from '@kvorum/machine'
import type { PlacedPart } from '../state/types.js'

/**
 * The rows of one shard for whoever reads a held state: from the view, or asked for page by page from the node that leads
 * the shard. No more than what was asked for is in memory.
 */
export function heldShard(
  { group, range, index, here }: PlacedPart,
  fetchHere: (need: StoreNeed) => Promise<StoreAnswer>,
  request: (request: ClientRequest) => Promise<ClientResult>,
): HeldShard {
  if (here) return { group, range, here, fetch: fetchHere }
  let compacted: Revision | null = null
  const ask = async (need: StoreNeed): Promise<ShardRowsRead | 'tooLarge'> => {
    const result = await request({ kind: 'rows', group, range, index, need })
    if (!result.ok && mayBeTooLarge(result.error, need)) return 'tooLarge'
    const reply = result.ok ? decodeReply(result.value.body) : null
    if (reply?.kind !== 'rows') throw new HeldStateLost(`shard ${group} ${whyUnread(result)}`)
    compacted ??= reply.compactRevision
    if (reply.compactRevision !== compacted) throw new HeldStateLost(`shard ${group} was compacted meanwhile`)
    return reply
  }
  const pace: Pace = { gets: FIRST_GETS }
  return { group, range, here, fetch: need => fetchElsewhere(ask, need, pace) }
}

/** Tells the leaders that their shards are still being read, even while others have their turn. Returns what ends that. */
export function keepReading(
  parts: readonly PlacedPart[],
  request: (request: ClientRequest) => Promise<ClientResult>,
): () => void {
  const timer = setInterval(() => {
    for (const { group, range, index, here } of parts)
      if (!here)
        void request({
          kind: 'rows',
          group,
          range,
          index,
          need: { gets: [groupKey(group, 'meta')], scans: [] },
        })
  }, LIMITS.keptHistoryMs / 4).unref()
  return () => clearInterval(timer)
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

type Ask = (need: StoreNeed) => Promise<ShardRowsRead | 'tooLarge'>

/** How many rows are looked up in one request. It follows their size, since each may hold a large value. */
interface Pace {
  gets: number
}

const FIRST_GETS = 16
/** As many as a page of changes needs. Large values that follow small ones are all in the leader's memory at once. */
const GETS_MAX = 128

async function fetchElsewhere(ask: Ask, { gets, scans }: StoreNeed, pace: Pace): Promise<StoreAnswer> {
  const values: (Uint8Array | null)[] = []
  // One after the other, and in order: a version moves from the row that is asked for first to the next.
  while (values.length < gets.length) {
    const some = await getElsewhere(ask, gets.slice(values.length, values.length + pace.gets))
    values.push(...some)
    const bytes = some.reduce((sum, value) => sum + (value?.length ?? 0), 0)
    pace.gets = Math.min(GETS_MAX, nextSlice(pace.gets, (bytes * pace.gets) / some.length))
  }
  return { values, pages: scans.length === 0 ? [] : await scanElsewhere(ask, scans) }
}

async function getElsewhere(ask: Ask, gets: readonly Uint8Array[]): Promise<readonly (Uint8Array | null)[]> {
  const read = await ask({ gets, scans: [] })
  if (read !== 'tooLarge') return read.values
  if (gets.length === 1) throw new HeldStateLost('a row is too large for a message between nodes')
  const half = gets.length >> 1
  return [...(await getElsewhere(ask, gets.slice(0, half))), ...(await getElsewhere(ask, gets.slice(half)))]
}

/** Pages of one need are of one moment. A page without rows that goes on is no page: the scan is asked on. */
async function scanElsewhere(ask: Ask, scans: readonly StoreScan[]): Promise<StorePage[]> {
  const read = await ask({ gets: [], scans })
  if (read === 'tooLarge') throw new HeldStateLost('a page is too large for a message between nodes')
  const pages: StorePage[] = []
  for (const [at, first] of read.pages.entries()) {
    let page = first
    while (page.rows.length === 0 && page.next !== null) {
      // Rows of other shards lie only between those of a history, which is asked for alone.
      if (scans.length > 1) throw new HeldStateLost('a read of several ranges returned an empty page')
      const more = await ask({ gets: [], scans: [{ ...scans[at]!, gte: page.next }] })
      if (more === 'tooLarge') throw new HeldStateLost('a page is too large for a message between nodes')
      page = more.pages[0]!
    }
    pages.push({ rows: page.rows, more: page.next !== null })
  }
  return pages
}

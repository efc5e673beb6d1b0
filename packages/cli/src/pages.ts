import { KvorumError } from '@kvorum/client'
import { concatBytes } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import type { Connection } from './connection.js'
import type { RequestedRange } from './keyRange.js'

/** A request can only limit the number of keys, so the size of a page is estimated from the one before. */
const PAGE_BYTES = 4 * 1024 * 1024
const PAGE_KEYS_MAX = 1000
/** So few that even the largest values arrive in time. */
const FEW_KEYS = 10
const GROWTH = 4
const ZERO = Uint8Array.of(0)

/**
 * The keys of a range in their order, a page at a time, all as of one revision; 0: the newest. Only the first page has a
 * count, for which the server visits the whole range, and none if `counts` is false.
 */
export async function* pagesOf(
  connection: Connection,
  { key, range_end }: RequestedRange,
  asOf = 0,
  { counts = true } = {},
): AsyncGenerator<pb.RangeResponse, void, undefined> {
  const isOne = range_end.length === 0
  for (let [from, revision, limit] = [key, asOf, FEW_KEYS]; ;) {
    const page = await readPage(connection, {
      key: from,
      range_end,
      revision,
      limit,
      skip_count: !counts || from !== key,
    })
    yield page
    if (!page.more || isOne) return
    revision ||= page.header?.revision ?? 0
    from = concatBytes(page.kvs.at(-1)!.key, ZERO)
    limit = limitAfter(page.kvs)
  }
}

function limitAfter(kvs: readonly pb.KeyValue[]): number {
  const bytes = kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
  return Math.min(PAGE_KEYS_MAX, Math.ceil(kvs.length * Math.min(GROWTH, PAGE_BYTES / bytes)))
}

type PageRequest = Pick<pb.RangeRequest, 'key' | 'range_end' | 'revision' | 'limit' | 'skip_count'>

async function readPage(connection: Connection, request: PageRequest): Promise<pb.RangeResponse> {
  try {
    return await connection.call('etcdserverpb.KV/Range', request)
  } catch (error) {
    const limit = limitAfterFailure(error, request.limit)
    if (limit >= request.limit) throw error
    return readPage(connection, { ...request, limit })
  }
}

/** A timeout may have other causes than the size, so it gets only one more attempt. */
function limitAfterFailure(error: unknown, limit: number): number {
  const code = error instanceof KvorumError ? error.code : null
  if (code === 'ERR_KV_RESPONSE_TOO_LARGE') return Math.min(FEW_KEYS, Math.ceil(limit / GROWTH))
  return code === 'ERR_KV_DEADLINE_EXCEEDED' || code === 'ERR_KV_TIMEOUT' ? FEW_KEYS : limit
}

import { successor } from '@kvorum/model'
import type { Init, pb } from '@kvorum/protocol'
import type { Entry } from './entry.js'
import type { Keys } from './keys.js'
import { wholeNumber } from './numbers.js'
import { rangeRequest, type RangeResult, type ReadOptions } from './operations.js'
import { checkNames } from './optionNames.js'
import type { CallOptions } from './options.js'

export interface PagesOptions extends ReadOptions {
  /** Number of entries to fetch per request. Default: 1000. */
  readonly pageSize?: number
  readonly keysOnly?: boolean
}

type Fetch = (request: Init<pb.RangeRequest>) => Promise<RangeResult>

/** The first page's revision binds all the others; where it is compacted meanwhile, the iterator rejects. */
export function pagesOf(
  fetch: Fetch,
  keys: Keys,
  options: PagesOptions & CallOptions,
): AsyncGenerator<Entry, void, undefined> {
  checkNames('entries', options)
  const { pageSize = PAGE_DEFAULT, ...others } = options
  const first = rangeRequest(keys, { ...others, limit: wholeNumber('pageSize', pageSize, 1) })
  return pagesFrom(fetch, { skip_count: true, ...first })
}

const PAGE_DEFAULT = 1_000

async function* pagesFrom(
  fetch: Fetch,
  first: Init<pb.RangeRequest>,
): AsyncGenerator<Entry, void, undefined> {
  const isOne = first.range_end?.length === 0
  for (let request = first; ;) {
    const page = await fetch(request)
    yield* page.entries
    const last = page.entries.at(-1)
    if (!page.more || last === undefined || isOne) return
    request = { ...request, key: successor(last.key), revision: request.revision || page.revision }
  }
}

import { rangeContains, type Revision } from '@kvorum/model'
import { nextChanges, openChanges, type Changes, type NumberedChange } from '@kvorum/machine'
import { readerOf, type RunStep, type ShardReader } from './shardSources.js'

type Page = readonly NumberedChange[]

/** The changes in one store, or of one shard that is elsewhere. */
interface Head {
  readonly changes: Changes
  readonly run: RunStep
  /** Empty: there are no more. */
  page: Page
  at: number
  /** The next page, if it has been asked for already. */
  ahead: Promise<Page> | null
}

/** Changes that the caller encodes in one piece. */
const MERGED_MAX = 16
/** After a page with more than this, the next one is not read ahead. */
const SMALL_PAGE_BYTES = 64 * 1024

/** The changes of all shards after a revision, in the order of their revisions. At most two pages of each are in memory. */
export async function* changesOf(
  readers: readonly ShardReader[],
  since: Revision,
): AsyncGenerator<Page, void, undefined> {
  const heads = headsOf(readers, since)
  if (heads.length === 1) {
    for (let page = await nextPage(heads[0]!); page.length > 0; page = await nextPage(heads[0]!)) yield page
    return
  }
  try {
    await Promise.all(heads.map(refill))
    yield* merged(heads)
  } finally {
    await Promise.allSettled(heads.flatMap(({ ahead }) => ahead ?? []))
  }
}

/** Shards in the same store share their history, so it is read once for all of them. */
function headsOf(readers: readonly ShardReader[], since: Revision): Head[] {
  return [...new Set(readers.map(({ run }) => run))].map(run => {
    const own = readers.filter(each => each.run === run)
    const has = (key: Uint8Array): boolean => isReadBy(run, readerOf(readers, key), key)
    const changes = openChanges(own[0]!.reader, since, { has, part: own.length / readers.length })
    return { changes, run, page: [], at: 0, ahead: null }
  })
}

/** A store may also have leftovers of other shards, even of one that has no reader because it is lost. */
const isReadBy = (run: RunStep, nearest: ShardReader, key: Uint8Array): boolean =>
  nearest.run === run && rangeContains(nearest.reader.range, key)

async function* merged(heads: readonly Head[]): AsyncGenerator<Page, void, undefined> {
  let last = { revision: 0, sub: -1 }
  const page: NumberedChange[] = []
  for (let first = earliest(heads); first !== null; first = earliest(heads)) {
    const { revision, sub, kind, kv } = first.page[first.at++]!
    // Numbers count within a shard; those of a transaction over several must differ in the file.
    last = { revision, sub: revision === last.revision ? Math.max(sub, last.sub + 1) : sub }
    page.push({ revision, sub: last.sub, kind, kv })
    const isEmpty = first.at === first.page.length
    if (isEmpty || page.length === MERGED_MAX) yield page.splice(0)
    if (!isEmpty) continue
    await refill(first)
    readAhead(first)
  }
}

function earliest(heads: readonly Head[]): Head | null {
  let first: Head | null = null
  for (const head of heads) {
    const change = head.page[head.at]
    if (change !== undefined && (first === null || change.revision < first.page[first.at]!.revision))
      first = head
  }
  return first
}

async function refill(head: Head): Promise<void> {
  head.page = await (head.ahead ?? nextPage(head))
  head.at = 0
  head.ahead = null
}

/** Other members then work while this one does. */
function readAhead(head: Head): void {
  const bytes = head.page.reduce((sum, { kv }) => sum + kv.key.length + kv.value.length, 0)
  if (head.page.length === 0 || bytes > SMALL_PAGE_BYTES) return
  head.ahead = nextPage(head)
  // A failure is reported when the page is needed.
  head.ahead.catch(() => undefined)
}

async function nextPage({ changes, run }: Head): Promise<Page> {
  for (;;) {
    const page = await run(nextChanges(changes))
    if (page === null || page.length > 0) return page ?? []
  }
}

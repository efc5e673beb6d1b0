import {
  ok,
  prefixRange,
  rangeOp,
  utf8,
  type KeyRange,
  type KeyValue,
  type Result,
  type Revision,
} from '@kvorum/model'
import { isLast, readRangePage, type PageRead, type Reading } from '../rpc/rangePages.js'

export interface FolderPage {
  /** Of all pages. */
  readonly revision: number
  readonly kvs: readonly KeyValue[]
}

const PAGE_BYTES = 256 * 1024

/** The keys below a prefix, page by page. `serializable`: also where there is no leader, and perhaps a little old. */
export const pagesBelow = (
  edge: Reading,
  prefix: string,
  serializable: boolean,
  signal: AbortSignal,
): AsyncGenerator<Result<FolderPage>, void, undefined> =>
  pagesOf(edge, prefixRange(utf8(prefix)), { serializable, revision: 0 }, signal)

/** The same of any range. `revision`: 0 is the newest. */
export async function* pagesOf(
  edge: Reading,
  range: KeyRange,
  { serializable, revision }: { readonly serializable: boolean; readonly revision: Revision },
  signal: AbortSignal,
): AsyncGenerator<Result<FolderPage>, void, undefined> {
  const op = rangeOp(range, { revision })
  let next: PageRead = { op, serializable, pageBytes: PAGE_BYTES, before: 0 }
  for (;;) {
    const page = await readRangePage(edge, next, { signal })
    if (!page.ok) return yield page
    const { header, kvs, next: rest } = page.value
    yield ok({ revision: next.op.revision > 0 ? next.op.revision : header.revision, kvs })
    if (isLast(rest)) return
    next = rest
  }
}

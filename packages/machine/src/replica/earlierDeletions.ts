import { LIMITS, type Revision, toKeyString } from '@kvorum/model'
import type { MergedPage } from '../rows/mergePage.js'
import { decodeHistory, type HistoryRecord } from '../rows/record.js'
import { historyStart, parseHistoryKey, pastKey } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import { getRows, scanRows, type View } from '../rows/view.js'

/** What a change has replaced. */
export type Replaced = Omit<HistoryRecord, 'kind'>

export interface Deletion {
  readonly sub: number
  readonly replaced: Replaced
}

const PAGE = { reverse: false, values: true, rowsMax: LIMITS.pageRowsMax, bytesMax: LIMITS.pageBytesMax }

/** Those of the keys that a revision which is being restored has deleted so far. It may have deleted too many to remember. */
export function* earlierDeletions(
  view: View,
  revision: Revision,
  keys: readonly Uint8Array[],
): Step<Map<string, Deletion>> {
  const tombstones = yield* getRows(
    view,
    keys.map(key => pastKey(key, revision)),
  )
  const wanted = new Set(keys.filter((_, at) => tombstones[at] !== null).map(key => toKeyString(key)))
  const found = new Map<string, Deletion>()
  const lt = historyStart(revision + 1)
  let gte: Uint8Array | null = historyStart(revision)
  while (gte !== null && found.size < wanted.size) {
    const page: MergedPage = (yield* scanRows(view, [{ ...PAGE, gte, lt }]))[0]!
    for (const row of page.rows) {
      const { position, key } = parseHistoryKey(row.key)!
      if (!wanted.has(toKeyString(key))) continue
      const { prev, prevBytes } = decodeHistory(view.checksum, row.key, row.value)
      found.set(toKeyString(key), { sub: position, replaced: { prev, prevBytes } })
    }
    gte = page.next
  }
  return found
}

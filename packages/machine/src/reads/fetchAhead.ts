import { isPoint, LIMITS, toKeyString, type KeyRange, type StoreNeed } from '@kvorum/model'
import { currentKey } from '../rows/rowKeys.js'
import type { Step } from '../rows/step.js'
import { knownRow, type View } from '../rows/view.js'

/** Rows in one fetch. Their size is not known beforehand, so only small ones are followed by many. */
const BATCH = { first: 4, afterSmall: 16, afterLarge: 1 }

/**
 * Runs a read that will look at `ranges` one after the other, and fetches the single keys among them in batches. All its fetches
 * must go through one view of the store.
 */
export function* fetchAhead<Value>(view: View, ranges: readonly KeyRange[], step: Step<Value>): Step<Value> {
  let state = step.next()
  if (state.done === true) return state.value
  const coming = storedRows(view, ranges)
  let fetched = new Map<string, Uint8Array | null>()
  let size = BATCH.first
  while (state.done !== true) {
    const name = onlyRowOf(state.value)
    if (coming.has(name)) {
      const gets = takeFrom(coming, name, size)
      const { values } = yield { gets, scans: [] }
      fetched = new Map(gets.map((key, at) => [toKeyString(key), values[at] ?? null]))
      const bytes = values.reduce((sum, value) => sum + (value?.length ?? 0), 0)
      size = bytes < LIMITS.largeReadBytes * gets.length ? BATCH.afterSmall : BATCH.afterLarge
    }
    const row = fetched.get(name)
    state = step.next(row === undefined ? yield state.value : { values: [row], pages: [] })
  }
  return state.value
}

function storedRows(view: View, ranges: readonly KeyRange[]): Map<string, Uint8Array> {
  const keys = ranges.filter(isPoint).map(({ start }) => currentKey(start))
  return new Map(keys.filter(key => knownRow(view, key) === undefined).map(key => [toKeyString(key), key]))
}

/** '' for any other need. */
const onlyRowOf = ({ gets, scans }: StoreNeed): string =>
  gets.length === 1 && scans.length === 0 ? toKeyString(gets[0]!) : ''

function takeFrom(coming: Map<string, Uint8Array>, first: string, count: number): Uint8Array[] {
  const keys: Uint8Array[] = []
  for (const [name, key] of coming) {
    coming.delete(name)
    if ((name === first || keys.length > 0) && keys.push(key) === count) break
  }
  return keys
}

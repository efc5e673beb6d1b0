import {
  assert,
  compareBytes,
  copyBytes,
  EMPTY,
  equalBytes,
  toKeyString,
  type StorePage,
  type StoreRow,
  type StoreScan,
  type StoreWrite,
} from '@kvorum/model'
import { EngineError, takesRow } from '../engine.js'
import { NO_TEXT, textName, type DiskCipher } from './cipher.js'
import { decodeRows, mergeParts, partBefore, rowsBytes } from './pageRows.js'
import { pageAt, pageNumber, partRow, type Page, type WrittenPage } from './pages.js'

/** The rows of each part of a page, the oldest part first. */
export type Parts = readonly (readonly StoreWrite[])[]

export type ReadParts = (pages: readonly Page[]) => Promise<readonly Parts[]>

/** Pages read at a time. */
export const READ_PAGES_MAX = 16

/** Throws an EngineError where the parts are not those that were written. */
export function decryptParts(cipher: DiskCipher, parts: readonly StoreRow[]): Parts {
  const last = parts.at(-1)?.key
  const whole = last !== undefined && equalBytes(last, partRow(pageNumber(last), parts.length - 1))
  if (!whole) throw damaged('a part of a page is missing')
  return parts.map(({ key, value }, at) => {
    const text = cipher.decrypt(value, key)
    if (text === null) throw damaged('a page cannot be decrypted')
    const before = at === 0 ? NO_TEXT : textName(parts[at - 1]!.value)
    if (partBefore(text) !== before) throw damaged('a part of a page is not the one that was written')
    return decodeRows(text)
  })
}

/** What a page is below, as it was read. */
export function writtenPage(parts: Parts, below: readonly StoreRow[]): WrittenPage {
  const [first, ...later] = parts.map(rowsBytes)
  const newBytes = later.reduce((sum, bytes) => sum + bytes, 0)
  return { parts: parts.length, bytes: first!, newBytes, last: textName(below.at(-1)!.value) }
}

export const damaged = (what: string): EngineError =>
  new EngineError('corrupt', `The encrypted state store is damaged: ${what}.`)

export async function getRows(
  keys: readonly Uint8Array[],
  pages: readonly Page[],
  read: ReadParts,
): Promise<(Uint8Array | null)[]> {
  const places = keys.map(key => pages[pageAt(pages, toKeyString(key))]!)
  const wanted = [...new Set(places)]
  const found = new Map<Page, Parts>()
  for (let at = 0; at < wanted.length; at += READ_PAGES_MAX) {
    const group = wanted.slice(at, at + READ_PAGES_MAX)
    for (const [index, parts] of (await read(group)).entries()) found.set(group[index]!, parts)
  }
  return keys.map((key, at) => valueIn(found.get(places[at]!)!, key))
}

/** The newest part that has the key decides. */
export function valueIn(parts: Parts, key: Uint8Array): Uint8Array | null {
  for (let at = parts.length - 1; at >= 0; at--) {
    const row = rowIn(parts[at]!, key)
    if (row !== undefined) return row.value === null ? null : copyBytes(row.value)
  }
  return null
}

function rowIn(rows: readonly StoreWrite[], key: Uint8Array): StoreWrite | undefined {
  let low = 0
  let high = rows.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const order = compareBytes(rows[middle]!.key, key)
    if (order === 0) return rows[middle]
    if (order < 0) low = middle + 1
    else high = middle
  }
  return undefined
}

export async function scanRows(scan: StoreScan, pages: readonly Page[], read: ReadParts): Promise<StorePage> {
  assert(scan.rowsMax > 0, () => 'a page must have room for at least one row')
  const { gte, lt, reverse } = scan
  if (compareBytes(gte, lt) >= 0) return { rows: [], more: false }
  const inRange = pages.slice(pageAt(pages, toKeyString(gte)), pageAt(pages, toKeyString(lt)) + 1)
  if (reverse) inRange.reverse()
  const rows: StoreRow[] = []
  const fill = { rows: 0, bytes: 0 }
  for (let at = 0, count = 1; at < inRange.length; at += count, count = Math.min(count * 2, READ_PAGES_MAX)) {
    for (const parts of await read(inRange.slice(at, at + count))) {
      const merged = mergeParts(parts)
      for (const { key, value } of reverse ? merged.reverse() : merged) {
        if (compareBytes(key, gte) < 0 || compareBytes(key, lt) >= 0) continue
        if (!takesRow(fill, scan, key.length + (scan.values ? value.length : 0))) return { rows, more: true }
        rows.push({ key, value: scan.values ? copyBytes(value) : EMPTY })
      }
    }
  }
  return { rows, more: false }
}

import { toKeyString, type StoreRow, type StoreWrite } from '@kvorum/model'
import { NO_TEXT, textName, type DiskCipher } from './cipher.js'
import { cutRows, encodePart, rowsBytes } from './pageRows.js'
import { firstRow, partRow, PARTS_MAX, type Page, type WrittenPage } from './pages.js'

/** A page that has grown beyond this is cut into pieces of about the second size. */
const PAGE_BYTES_MAX = 16 * 1024
const PAGE_BYTES_WANTED = 12 * 1024

/** A page is written as a whole when it has so many parts, or its later ones have grown to half of the first. */
const PARTS_USUAL = 8
const NEW_BYTES_LEAST = 2 * 1024

/** Whether the page should be written as a whole, instead of one more part with the rows. */
export const isDue = ({ parts, bytes, newBytes }: WrittenPage, rows: readonly StoreWrite[]): boolean =>
  parts >= PARTS_USUAL || newBytes + rowsBytes(rows) > Math.max(bytes / 2, NEW_BYTES_LEAST)

/** Whether the page has no room for one more part. */
export const isFull = ({ parts }: WrittenPage): boolean => parts >= PARTS_MAX

/** What one batch writes below, and what the pages are when it is written. */
export class PageWrites {
  readonly rows: StoreWrite[] = []
  readonly #cipher: DiskCipher
  readonly #replaced = new Map<Page, readonly Page[]>()
  #nextNumber: number

  constructor(cipher: DiskCipher, nextNumber: number) {
    this.#cipher = cipher
    this.#nextNumber = nextNumber
  }

  get nextNumber(): number {
    return this.#nextNumber
  }

  /** One more part with these rows. */
  add(page: Page, written: WrittenPage, rows: readonly StoreWrite[]): void {
    const last = this.#part(page.number, written.parts, rows, written.last)
    page.written = {
      ...written,
      parts: written.parts + 1,
      newBytes: written.newBytes + rowsBytes(rows),
      last,
    }
  }

  /** The page has these rows and no others. */
  replace(page: Page, { parts }: WrittenPage, rows: readonly StoreRow[]): void {
    const isNeeded = rows.length > 0 || page.first === ''
    for (let part = isNeeded ? 1 : 0; part < parts; part++) this.#delete(partRow(page.number, part))
    if (!isNeeded) {
      this.#delete(firstRow(page.number))
      this.#replaced.set(page, [])
      return
    }
    const [own, ...others] = cutRows(rows, PAGE_BYTES_MAX, PAGE_BYTES_WANTED)
    page.written = this.#whole(page.number, own!)
    if (others.length > 0) this.#replaced.set(page, [page, ...others.map(each => this.begin(each))])
  }

  /** A new page with these rows. */
  begin(rows: readonly StoreWrite[]): Page {
    const number = this.#nextNumber++
    const first = rows[0]?.key ?? Buffer.of()
    this.#put(firstRow(number), first)
    return { number, first: toKeyString(first), written: this.#whole(number, rows) }
  }

  #whole(number: number, rows: readonly StoreWrite[]): WrittenPage {
    return { parts: 1, bytes: rowsBytes(rows), newBytes: 0, last: this.#part(number, 0, rows, NO_TEXT) }
  }

  /** Returns its name. */
  #part(number: number, part: number, rows: readonly StoreWrite[], before: string): string {
    return textName(this.#put(partRow(number, part), encodePart(rows, before)))
  }

  pagesAfter(pages: readonly Page[]): readonly Page[] {
    return this.#replaced.size === 0 ? pages : pages.flatMap(page => this.#replaced.get(page) ?? [page])
  }

  #put(key: Uint8Array, text: Uint8Array): Uint8Array {
    const value = this.#cipher.encrypt(text, key)
    this.rows.push({ key, value })
    return value
  }

  #delete(key: Uint8Array): void {
    this.rows.push({ key, value: null })
  }
}

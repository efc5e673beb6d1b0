import type { StoreAnswer, StoreNeed, StorePage } from '@kvorum/model'
import type { Random } from '../determinism/random.js'

/** As the scan cache may answer: a page ends anywhere, and can have `more` even if no row follows. */
export const withShortPages = (
  { scans }: StoreNeed,
  { values, pages }: StoreAnswer,
  random: Random,
): StoreAnswer => ({
  values,
  pages: pages.map((page, at) => (scans[at]!.cached === true ? cutShort(page, random) : page)),
})

/** As if some rows were large. Runs are too small to fill the long pages of deletes, compactions and backups. */
export const withFewRows = ({ values, pages }: StoreAnswer, random: Random): StoreAnswer => ({
  values,
  pages: pages.map(page => {
    const rowsMax = random.int(1, FEW_ROWS_MAX)
    return page.rows.length <= rowsMax ? page : { rows: page.rows.slice(0, rowsMax), more: true }
  }),
})

const FEW_ROWS_MAX = 30

const cutShort = (page: StorePage, random: Random): StorePage =>
  page.rows.length === 0 || random.float() < 0.3
    ? page
    : { rows: page.rows.slice(0, random.int(1, page.rows.length)), more: true }

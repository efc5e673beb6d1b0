import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'

interface RowsProps<Item> {
  readonly label: string
  readonly columns: readonly string[]
  readonly items: readonly Item[]
  readonly keyOf: (item: Item) => string
  /** One for each column. */
  readonly cells: (item: Item) => readonly ComponentChildren[]
}

const ROW_PX = 32
const SHOWN_PX = 640
/** Above and below what is seen, so that scrolling shows no holes. */
const SPARE = 8

/** A table of any length, of which only those rows exist that are seen. */
export function Rows<Item>({ label, columns, items, keyOf, cells }: RowsProps<Item>) {
  const [top, setTop] = useState(0)
  const height = Math.min(SHOWN_PX, items.length * ROW_PX)
  // The list may have become shorter than where it was scrolled to.
  const from = Math.max(0, Math.floor(Math.min(top, items.length * ROW_PX - height) / ROW_PX) - SPARE)
  const shown = items.slice(from, from + Math.ceil(height / ROW_PX) + 2 * SPARE)
  return (
    <div
      class="rows"
      role="table"
      aria-label={label}
      aria-rowcount={items.length + 1}
      tabIndex={0}
      style={{ maxHeight: `${SHOWN_PX + ROW_PX}px` }}
      onScroll={event => setTop(event.currentTarget.scrollTop)}
    >
      <div role="row" class="head" aria-rowindex={1}>
        {columns.map(column => (
          <span role="columnheader" key={column}>
            {column}
          </span>
        ))}
      </div>
      <div role="rowgroup" style={{ height: `${items.length * ROW_PX}px` }}>
        <div style={{ transform: `translateY(${from * ROW_PX}px)` }} role="presentation">
          {shown.map((item, at) => (
            <div role="row" key={keyOf(item)} aria-rowindex={from + at + 2}>
              {cells(item).map((cell, column) => (
                <span role="cell" key={columns[column]}>
                  {cell}
                </span>
              ))}
            </div>
          ))}
        </div>
      </div>
    </div>
  )
}

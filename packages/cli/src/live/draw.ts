import colors from 'picocolors'
import { MEMBER_TITLES, memberRows } from './memberRows.js'
import { SHARD_TITLES, shardRows, shardSummary } from './shardRows.js'
import { revisionOf, type Grade, type Row, type View } from './view.js'

export interface Canvas {
  readonly columns: number
  readonly rows: number
  readonly hasColours: boolean
}

/** Of what stands above the tables. */
export interface Heading {
  readonly time: string
  /** Changes in a second since the view before; null: there was none. */
  readonly rate: number | null
}

/** So that it is told without colours, too. */
const MARKS: Readonly<Record<Grade, string>> = { bad: '!', odd: '*', well: ' ' }

/** What a window of this size can show of the cluster; the worst first, and the rest counted. */
export function draw(view: View, heading: Heading, canvas: Canvas): string[] {
  const members = memberRows(view)
  const paint = painter(canvas)
  const lines = [paint(headingText(view, heading)), '']
  // Where there is no room for both, the members leave a few lines to the shards.
  const room = canvas.rows - lines.length
  const forMembers = view.shards === null ? room - 2 : Math.max(room - 8, Math.ceil(room / 2))
  lines.push(...table(MEMBER_TITLES, members, forMembers, 'members', canvas, paint))
  if (view.shards === null) {
    if (view.shardsProblem !== '') lines.push('', paint(`The shards are not known: ${view.shardsProblem}`))
    return lines.slice(0, canvas.rows)
  }
  const shards = shardRows(view.shards)
  lines.push('', paint(shardSummary(view.shards)))
  lines.push(...table(SHARD_TITLES, shards, canvas.rows - lines.length, 'shards', canvas, paint))
  return lines.slice(0, canvas.rows)
}

function headingText(view: View, { time, rate }: Heading): string {
  const { members } = view
  const silent = members.filter(({ status }) => status === null).length
  const revision = revisionOf(view)
  const health = silent === 0 ? 'all answer' : `${silent} silent`
  const speed = rate === null ? '' : ` (+${Math.round(rate)}/s)`
  return `${time}  ${members.length} ${members.length === 1 ? 'member' : 'members'}, ${health}  revision ${revision ?? 'unknown'}${speed}`
}

type Paint = (line: string, grade?: Grade | 'title') => string

function painter({ columns, hasColours }: Canvas): Paint {
  const { red, yellow, bold } = colors.createColors(hasColours)
  const paints = { bad: red, odd: yellow, well: (line: string) => line, title: bold }
  return (line, grade = 'well') => paints[grade](cut(line, columns))
}

const cut = (line: string, columns: number): string => {
  const characters = Array.from(line)
  return characters.length <= columns ? line : `${characters.slice(0, Math.max(columns - 1, 0)).join('')}…`
}

/** At most `room` lines. */
function table(
  titles: readonly string[],
  rows: readonly Row[],
  room: number,
  what: string,
  { columns }: Canvas,
  paint: Paint,
): string[] {
  if (room < 2) return []
  const shown = rows.length + 1 <= room ? rows : rows.slice(0, room - 2)
  const widths = widthsOf([titles, ...shown.map(({ cells }) => cells)], columns)
  const line = (cells: readonly string[], mark: string): string =>
    `${mark} ${cells.map((cell, at) => fitted(cell, widths[at]!, at === cells.length - 1)).join('  ')}`.trimEnd()
  const more = rows.length - shown.length
  return [
    paint(line(titles, ' '), 'title'),
    ...shown.map(({ grade, cells }) => paint(line(cells, MARKS[grade]), grade)),
    ...(more === 0 ? [] : [paint(`  and ${more} more ${what}`)]),
  ]
}

/** Of a narrow window no column but the last may take more than a quarter. */
function widthsOf(lines: readonly (readonly string[])[], columns: number): number[] {
  const most = Math.max(Math.floor(columns / 4), 6)
  // The last cell of a line takes what is left.
  const lengthAt = (cells: readonly string[], at: number): number =>
    at < cells.length - 1 ? cells[at]!.length : 0
  return lines[0]!.map((_, at) => Math.min(Math.max(...lines.map(cells => lengthAt(cells, at))), most))
}

/** Numbers to the right. */
const fitted = (cell: string, width: number, isLast: boolean): string => {
  if (isLast) return cell
  return /^\d/.test(cell) ? cut(cell, width).padStart(width) : cut(cell, width).padEnd(width)
}

import type { Incident } from '../availability/repair.js'
import type { Sent } from '../availability/steadyLoad.js'

/** Throughput and latency over time as an SVG, with the faults marked. */

const WIDTH = 960
const MARGIN = { left: 64, right: 28 } as const
const PANELS = [
  { title: 'answers a second', top: 96, bottom: 236 },
  { title: 'slowest answer in ms', top: 276, bottom: 416 },
] as const
const HEIGHT = 452
const INK = '#777c83'
const COLOUR = '#2f7fe0'
const FAULT = '#c2690f'
const BIN_MS = 500

export function drawTimeline(sent: readonly Sent[], incidents: readonly Incident[]): string {
  if (sent.length === 0) throw new Error('there is nothing to draw: no request was answered')
  const begun = Math.min(...sent.map(({ at }) => at))
  const ended = Math.max(...sent.map(({ at, tookMs }) => at + tookMs))
  const x = (time: number): number =>
    round(MARGIN.left + ((time - begun) / (ended - begun)) * (WIDTH - MARGIN.left - MARGIN.right))
  const bins = binsOf(sent, begun, ended)
  const marks = incidents.map((incident, at) => mark(incident, at, x))
  const line = (panel: number, values: readonly number[]): string[] => {
    const { title, top, bottom } = PANELS[panel]!
    const most = Math.max(1, ...values)
    const y = (value: number): number => round(bottom - (value / most) * (bottom - top))
    const path = values.map((value, bin) => `${x(begun + (bin + 0.5) * BIN_MS)} ${y(value)}`).join('L')
    return [
      text(title, MARGIN.left, top - 10, 'font-weight="600"'),
      text(String(Math.round(most)), MARGIN.left - 8, top + 4, 'text-anchor="end"'),
      text('0', MARGIN.left - 8, bottom + 4, 'text-anchor="end"'),
      `<path d="M${MARGIN.left} ${top}H${WIDTH - MARGIN.right}M${MARGIN.left} ${bottom}H${WIDTH - MARGIN.right}" stroke="${INK}" stroke-opacity="0.3"/>`,
      `<path d="M${path}" fill="none" stroke="${COLOUR}" stroke-width="1.5"/>`,
    ]
  }
  const seconds = Math.round((ended - begun) / 1_000)
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" width="${WIDTH}" height="${HEIGHT}" ` +
      `role="img" font-family="system-ui, 'Segoe UI', 'Helvetica Neue', Arial, sans-serif" font-size="13" fill="${INK}">`,
    '<title>Throughput and latency while members and links fail</title>',
    ...marks.flat(),
    ...line(
      0,
      bins.map(({ answers }) => (answers * 1_000) / BIN_MS),
    ),
    ...line(
      1,
      bins.map(({ slowest }) => slowest),
    ),
    text('0 s', MARGIN.left, HEIGHT - 14),
    text(`${seconds} s`, WIDTH - MARGIN.right, HEIGHT - 14, 'text-anchor="end"'),
    '</svg>',
    '',
  ].join('\n')
}

interface Bin {
  answers: number
  slowest: number
}

/** An answer counts when it came, and its time when it was asked for. */
function binsOf(sent: readonly Sent[], begun: number, ended: number): readonly Bin[] {
  const bins = Array.from({ length: Math.ceil((ended - begun) / BIN_MS) }, () => ({ answers: 0, slowest: 0 }))
  const binAt = (time: number): Bin => bins[Math.min(bins.length - 1, Math.floor((time - begun) / BIN_MS))]!
  for (const { at, tookMs, ok } of sent) {
    if (ok) binAt(at + tookMs).answers++
    const bin = binAt(at)
    bin.slowest = Math.max(bin.slowest, tookMs)
  }
  return bins
}

/** A band for as long as it lasts; the numbers are explained beside the drawing. */
function mark({ title, from, to }: Incident, at: number, x: (time: number) => number): string[] {
  const [left, right] = [x(from), x(to)]
  const [top, bottom] = [PANELS[0].top, PANELS[1].bottom]
  return [
    `<g><title>${escaped(title)}</title><rect x="${left}" y="${top}" width="${Math.max(1, round(right - left))}" ` +
      `height="${bottom - top}" fill="${FAULT}" fill-opacity="0.15"/></g>`,
    text(String(at + 1), left, 40 + (at % 2) * 16, `fill="${FAULT}"`),
    `<path d="M${left} ${44 + (at % 2) * 16}V${top}" stroke="${FAULT}" stroke-opacity="0.5"/>`,
  ]
}

const text = (words: string, x: number, y: number, attributes = ''): string =>
  `<text x="${x}" y="${y}" ${attributes}>${escaped(words)}</text>`

const round = (value: number): number => Math.round(value * 10) / 10

const escaped = (words: string): string =>
  words.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')

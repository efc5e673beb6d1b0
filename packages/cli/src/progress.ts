import { formatBytes } from './format/bytes.js'
import type { Io } from './io.js'

/** Done so far; `share`, from 0 to 1, where it is known how much there is. */
export interface Done {
  readonly amount: number
  readonly share?: number | undefined
}

export interface Progress {
  /** Whether anybody sees it. */
  readonly isShown: boolean
  tell(done: Done): void
  /** Takes it away, also for as long as something else is printed. */
  clear(): void
}

const DRAW_MS = 200
/** Before, nobody knows how long it takes. */
const SURE_MS = 1000
const CLEARED = '\r\x1b[K'

/**
 * How far long work is, on a line of the standard error that is written over and over; only at a terminal, so that scripts read what
 * they always did. `unit` is a noun, or `bytes`. `beside`: the standard output has the same terminal, and lines of its own.
 */
export function startProgress(io: Io, unit: string, { beside = false } = {}): Progress {
  const screen = beside && io.screen !== null ? null : io.errorScreen
  if (screen === null) return { isShown: false, tell: () => undefined, clear: () => undefined }
  const begun = io.now()
  let [due, isDrawn] = [begun + DRAW_MS, false]
  return {
    isShown: true,
    tell: done => {
      const now = io.now()
      if (now < due) return
      due = now + DRAW_MS
      isDrawn = true
      const { columns } = screen.size()
      const line = barOf(done, columns) + progressText(unit, done, now - begun)
      screen.write(CLEARED + line.slice(0, columns - 1))
    },
    clear: () => {
      if (isDrawn) screen.write(CLEARED)
      isDrawn = false
    },
  }
}

const BAR_CELLS = 24
/** In a narrower window, the bar would cut off the figures. */
const BAR_FROM_COLUMNS = 80

/** Empty if it is not known how much there is. */
function barOf({ share }: Done, columns: number): string {
  if (share === undefined || columns < BAR_FROM_COLUMNS) return ''
  const filled = share > 0 ? Math.floor(Math.min(share, 1) * BAR_CELLS) : 0
  return `[${'#'.repeat(filled).padEnd(BAR_CELLS, '-')}] `
}

/** Such as `12 MB, 3.1 MB/s, 40 %, 6 s left`. */
export function progressText(unit: string, { amount, share }: Done, tookMs: number): string {
  const isBytes = unit === 'bytes'
  const count = (value: number): string => (isBytes ? formatBytes(value) : String(Math.round(value)))
  const parts = [isBytes ? count(amount) : `${count(amount)} ${unit}`]
  if (tookMs > 0) parts.push(`${count((amount * 1000) / tookMs)}/s`)
  if (share !== undefined && share > 0) {
    parts.push(`${Math.floor(Math.min(share, 1) * 100)} %`)
    if (tookMs >= SURE_MS) parts.push(`${timeText((tookMs * (1 - Math.min(share, 1))) / share)} left`)
  }
  return parts.join(', ')
}

function timeText(ms: number): string {
  const seconds = Math.ceil(ms / 1000)
  if (seconds < 60) return `${seconds} s`
  const minutes = Math.round(seconds / 60)
  return minutes < 60 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`
}

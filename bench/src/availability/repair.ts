import { figure, markdownTable, median } from '../table.js'
import type { Sent } from './steadyLoad.js'

/** A fault, from its beginning until all members were well again. */
export interface Incident {
  readonly title: string
  readonly from: number
  readonly to: number
}

/** What clients noticed of a fault. */
export interface Noticed {
  readonly title: string
  /** From the beginning of the fault until requests were answered in time again; 0: always. */
  readonly repairMs: number
  readonly failed: number
  readonly slow: number
}

export function noticed({ title, from, to }: Incident, sent: readonly Sent[], slowMs: number): Noticed {
  const within = sent.filter(({ at }) => at >= from && at < to)
  const failed = within.filter(({ ok }) => !ok)
  const slow = within.filter(({ ok, tookMs }) => ok && tookMs > slowMs)
  // A request that was sent later was answered in time, but may have waited for most of that time.
  const last = Math.max(from, ...[...failed, ...slow].map(({ at, tookMs }) => at + Math.min(tookMs, slowMs)))
  return { title, repairMs: last - from, failed: failed.length, slow: slow.length }
}

export interface Availability {
  readonly failures: number
  /** Mean time between failures, and to repair. */
  readonly mtbfMs: number
  readonly mttrMs: number
  readonly share: number
}

/** Of the whole time; a fault that nobody noticed is no failure. */
export function availabilityOf(all: readonly Noticed[], wholeMs: number): Availability {
  const repairs = all.map(({ repairMs }) => repairMs).filter(ms => ms > 0)
  const downMs = repairs.reduce((sum, ms) => sum + ms, 0)
  const failures = repairs.length
  if (failures === 0) return { failures, mtbfMs: wholeMs, mttrMs: 0, share: 1 }
  const [mtbfMs, mttrMs] = [(wholeMs - downMs) / failures, downMs / failures]
  return { failures, mtbfMs, mttrMs, share: mtbfMs / (mtbfMs + mttrMs) }
}

const WEEK_MS = 604_800_000

export function repairTable(all: readonly Noticed[]): string {
  const titles = [...new Set(all.map(({ title }) => title))]
  const rows = titles.map(title => {
    const own = all.filter(each => each.title === title)
    const repairs = own.map(({ repairMs }) => repairMs)
    const middle = median(repairs)
    return [
      title,
      figure(middle / 1_000),
      figure(Math.max(...repairs) / 1_000),
      String(own.reduce((sum, { failed }) => sum + failed, 0)),
      String(own.reduce((sum, { slow }) => sum + slow, 0)),
      percent(WEEK_MS / (WEEK_MS + middle)),
    ]
  })
  const head = ['fault', 'repair s', 'longest s', 'failed', 'slow', '% with one a week']
  return markdownTable(head, rows)
}

/** So many nines that one sees the next digit. */
export function percent(share: number): string {
  const down = 1 - share
  return down <= 0 ? '100' : (share * 100).toFixed(Math.max(0, Math.ceil(-Math.log10(down)) - 2))
}

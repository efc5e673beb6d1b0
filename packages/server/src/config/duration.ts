import { accepted, rejected, type Flag } from './flag.js'

const UNITS_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
}
/** The two signs for micro are escaped: one such character in the bundle makes Node.js keep all of it in two bytes each. */
const AMOUNT = String.raw`([0-9]+(?:\.[0-9]*)?|\.[0-9]+)(ns|us|\u00b5s|\u03bcs|ms|s|m|h)`
const WHOLE = new RegExp(`^\\+?(${AMOUNT})+$`)
const PARTS = new RegExp(AMOUNT, 'g')

/** Milliseconds of a time as Go writes it ("100ms", "1m30s", "0"), whole ones from the first on; NaN: it is none. */
export function milliseconds(given: string): number {
  if (given === '0') return 0
  if (!WHOLE.test(given)) return Number.NaN
  let total = 0
  for (const [, amount, unit] of given.matchAll(PARTS)) total += Number(amount) * UNITS_MS[unit!]!
  return total > 0 ? Math.max(1, Math.round(total)) : 0
}

/** A time in milliseconds, at least `least`. */
export const duration = (fallback: string, least: number, help: string): Flag<number> => ({
  kind: 'duration',
  argument: 'duration',
  fallback,
  help,
  parse: given => {
    const ms = milliseconds(given)
    if (Number.isNaN(ms)) return rejected(`must be a duration such as 500ms, 30s or 1h30m, not "${given}"`)
    return ms >= least ? accepted(ms) : rejected(`must be at least ${least}ms, not "${given}"`)
  },
})

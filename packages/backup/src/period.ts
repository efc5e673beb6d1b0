const UNITS_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
}
const PERIOD = /^(\d+(\.\d+)?(ms|s|m|h|d|w))+$/i
const WORDS = /(?<=\d)(?:sec|second|min|minute|hr|hour|day|week)s?(?![a-z])/gi

/** Milliseconds of a period such as 30d, 1h30m or "2 hours"; null: it is none. */
export function periodOf(text: string): number | null {
  const compact = text.replaceAll(/(?<!\d)\s+|\s+(?!\d)/g, '').replaceAll(WORDS, word => word[0]!)
  if (!PERIOD.test(compact)) return null
  const parts = [...compact.matchAll(/([0-9.]+)([a-z]+)/gi)]
  return parts.reduce((sum, [, size, unit]) => sum + Number(size) * UNITS_MS[unit!.toLowerCase()]!, 0)
}

/** Milliseconds for which backups are kept. A string says what is wrong with the text, after the name of its flag. */
export function retentionOf(text: string): number | string {
  const ms = periodOf(text)
  if (ms === null) return `must be a period such as 30d or 12h, not "${text}"`
  // Read as minutes, it would delete the backups of somebody who means months.
  if (/^[\d.\sM]+$/.test(text))
    return `is ambiguous with "${text}": write minutes as 6min, or months in days, such as 180d`
  return ms
}

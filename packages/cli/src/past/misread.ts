const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec']
const MONTH = new RegExp(`\\b(?:${MONTHS.join('|')})`, 'gi')
/** Not the minutes or seconds of a time. */
const LATE_DAY = /(?<![\d:]|\d\.)(?:29|30|31)(?![\d:])/
/** Date.parse takes them as North American, but `date` also prints them in China, Cuba and the Philippines. */
const SHARED_ZONE = /\b(?:CST|CDT|PST)\b/i
const OFFSET = /\s[+-]\d{2}/
const ZONE = /(?:\s|GMT|UTC?|(?<=:\d\d))[+-]\d[\d:]*|\b(?:GMT|UTC?|[ECMP][SD]T)\b/gi
/** Date.parse ignores a zone that comes before the first number. Days and months may be in capitals too. */
const LEADING_ZONE = new RegExp(
  `^\\D*\\b(?!MON|TUE|WED|THU|FRI|SAT|SUN|${MONTHS.join('|').toUpperCase()})[A-Z]{3,5}\\b`,
)
const AMERICAN_ZONE = /\b(?:[ECMP][SD]T|AK[SD]T|HST)$/

/** Why Date.parse would take a date with the name of a month for another moment than was meant; null if it would not. */
export function whyMisread(written: string): string | null {
  // Date.parse skips what is in parentheses.
  const text = written.replaceAll(/\(.*?\)/g, ' ')
  const time = Date.parse(text)
  const month = text.match(MONTH)?.at(-1)
  if (month === undefined || Number.isNaN(time)) return null
  const local = text.replaceAll(ZONE, ' ')
  if (LEADING_ZONE.test(text)) return 'must have its time zone after the time of day'
  // Date.parse assumes 2001.
  if (!/\b\d{4}\b/.test(local)) return 'must include the year, with four digits'
  if (text !== written && local === text)
    return 'has a time zone or other text in parentheses: leave the parentheses out'
  // Date.parse ignores a third number, and words before the date.
  if (!local.includes(':') && /\d\D+\d+\D+\d|noon/i.test(local))
    return 'must have its time of day in the form 14:05'
  const day = Number(LATE_DAY.exec(text)?.[0] ?? 1)
  const date = Date.UTC(new Date(time).getUTCFullYear(), MONTHS.indexOf(month.toLowerCase()), day)
  if (new Date(date).getUTCDate() !== day) return `names day ${day}, which that month does not have`
  const zone = SHARED_ZONE.exec(text)?.[0]
  if (zone === undefined || isInNorthAmerica(time)) return null
  const isConfirmed = OFFSET.test(text) && Date.parse(text.replace(SHARED_ZONE, '')) === time
  return isConfirmed
    ? null
    : `has the ambiguous time zone ${zone}: write an offset such as +0800 instead, or no zone for local time`
}

const isInNorthAmerica = (time: number): boolean =>
  AMERICAN_ZONE.test(new Date(time).toLocaleTimeString('en-US', { timeZoneName: 'short' }))

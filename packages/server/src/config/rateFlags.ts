import { prefixRange, utf8, type KeyRange } from '@kvorum/model'
import { accepted, list, rejected, type Flag, type Parsed } from './flag.js'
import type { FlagValues } from './flags.js'

/** How often a user, or everybody together below a prefix, may call this member. */
export interface RateLimit {
  readonly perSecond: number
  /** Null: it is not about one user. */
  readonly user: string | null
  /** Null: whatever the keys are. */
  readonly keys: KeyRange | null
}

/** Each call looks at all of them. */
const RATES_MAX = 100
const PER_SECOND_MAX = 1_000_000

export const RATE_FLAGS = {
  'rate-limits': list(
    '',
    'limits',
    'Reads and writes of keys per second at this member, such as user:app=100,prefix:/logs/=50; more are refused.',
  ),
} as const satisfies Readonly<Record<string, Flag<unknown>>>

export function parseRates(values: FlagValues): Parsed<readonly RateLimit[]> {
  const given = values['rate-limits']
  if (given.length > RATES_MAX)
    return rejected(`--rate-limits takes ${RATES_MAX} limits at most, not ${given.length}.`)
  const limits: RateLimit[] = []
  for (const item of given) {
    const limit = parseRate(item)
    if (limit === null)
      return rejected(
        `--rate-limits takes entries such as user:app=100 or prefix:/logs/=50, with a whole number up to ` +
          `${PER_SECOND_MAX} of calls per second, not "${item}".`,
      )
    limits.push(limit)
  }
  return accepted(limits)
}

function parseRate(item: string): RateLimit | null {
  const [, kind, name, count] =
    /^(user|prefix)\s*:\s*(\S.*?)\s*=\s*(\d{1,7})(?:\s*\/\s*s)?$/i.exec(item) ?? []
  const perSecond = Number(count)
  if (name === undefined || perSecond < 1 || perSecond > PER_SECOND_MAX) return null
  return kind!.toLowerCase() === 'user'
    ? { perSecond, user: name, keys: null }
    : { perSecond, user: null, keys: prefixRange(utf8(name)) }
}

import { prefixRange, utf8, type KeyRange } from '@kvorum/model'
import type { Amount, Unit } from '../quotas/amount.js'
import { accepted, list, rejected, type Flag, type Parsed } from './flag.js'
import type { FlagValues } from './flags.js'

/** How much may be stored below a prefix, or in the keys that a user may write. */
export interface Quota {
  /** As it was given, without the limit: `prefix:/logs/`. The user or prefix need not exist yet. */
  readonly name: string
  /** Null for a prefix quota. */
  readonly user: string | null
  /** Null: the keys that the user may write. */
  readonly keys: KeyRange | null
  /** Infinity: no limit. */
  readonly most: Amount
}

/** Every write is checked against all quotas, and each quota has its own watch. */
const QUOTAS_MAX = 100

export const QUOTA_FLAGS = {
  quotas: list(
    '',
    'quotas',
    'Storage limits, such as prefix:/logs/=100MB,user:app=1GB,prefix:/jobs/=10000keys; more writes are refused.',
  ),
} as const satisfies Readonly<Record<string, Flag<unknown>>>

export function parseQuotas(values: FlagValues): Parsed<readonly Quota[]> {
  const given = values.quotas
  if (given.length > QUOTAS_MAX)
    return rejected(`--quotas takes ${QUOTAS_MAX} quotas at most, not ${given.length}.`)
  const quotas = new Map<string, Quota>()
  for (const item of given) {
    const limit = parseLimit(item)
    if (!limit.ok) return limit
    const { unit, count, ...quota } = limit.value
    const { most } = quotas.get(quota.name) ?? quota
    if (most[unit] < Infinity) return rejected(`--quotas limits the ${unit} of ${quota.name} twice.`)
    quotas.set(quota.name, { ...quota, most: { ...most, [unit]: count } })
  }
  return accepted([...quotas.values()])
}

interface Limit extends Quota {
  readonly unit: Unit
  readonly count: number
}

const UNLIMITED: Amount = { bytes: Infinity, keys: Infinity }

function parseLimit(item: string): Parsed<Limit> {
  const [, kind = '', name = '', size = ''] = /^(user|prefix)\s*:\s*(\S.*?)\s*=\s*([^=]*)$/i.exec(item) ?? []
  if (name === '')
    return rejected(
      `--quotas takes entries such as prefix:/logs/=100MB, user:app=1GB or prefix:/jobs/=10000keys, not "${item}".`,
    )
  if (kind.toLowerCase() === 'user' && name === 'root')
    return rejected(`--quotas cannot limit the user root, who may write everything.`)
  const amount = parseAmount(size)
  if (amount === null)
    return rejected(
      `--quotas: the limit for ${kind.toLowerCase()}:${name} must be a positive number of bytes or keys, such as 100MB, 64MiB, ` +
        `1048576 or 10000keys, not "${size}".`,
    )
  const about =
    kind.toLowerCase() === 'user'
      ? { name: `user:${name}`, user: name, keys: null }
      : { name: `prefix:${name}`, user: null, keys: prefixRange(utf8(name)) }
  return accepted({ ...about, most: UNLIMITED, ...amount })
}

const [K, Ki] = [1000, 1024]
/** Bytes per unit, by its name in lower case. A number without a unit is bytes, as for other sizes. */
const SIZES: Readonly<Record<string, number>> = {
  ...{ '': 1, b: 1, bytes: 1 },
  ...{ kb: K, mb: K ** 2, gb: K ** 3, tb: K ** 4 },
  ...{ kib: Ki, mib: Ki ** 2, gib: Ki ** 3, tib: Ki ** 4 },
}

function parseAmount(text: string): Pick<Limit, 'unit' | 'count'> | null {
  const [, digits = '', letters = ''] = /^(\d+(?:_\d+)*(?:\.\d+)?)\s*([a-z]*)$/i.exec(text) ?? []
  const named = letters.toLowerCase()
  const unit = named === 'keys' || named === 'key' ? 'keys' : 'bytes'
  const size = unit === 'keys' ? 1 : (SIZES[named] ?? Number.NaN)
  const count = Math.round(Number(digits.replaceAll('_', '')) * size)
  return count >= 1 && Number.isSafeInteger(count) ? { unit, count } : null
}

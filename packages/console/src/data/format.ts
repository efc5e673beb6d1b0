const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const

export function bytesText(bytes: number): string {
  let [value, unit] = [bytes, 0]
  for (; value >= 1000 && unit < UNITS.length - 1; unit++) value /= 1024
  return `${value >= 100 || unit === 0 ? Math.round(value) : value.toFixed(1)} ${UNITS[unit]}`
}

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })

export const countText = (count: number): string => whole.format(count)

/** `1 shard`, `2 shards`. */
export const counted = (count: number, one: string, many = `${one}s`): string =>
  `${countText(count)} ${count === 1 ? one : many}`

export function msText(ms: number): string {
  if (ms >= 1000) return `${(ms / 1000).toFixed(1)} s`
  return `${ms >= 10 || ms === 0 ? Math.round(ms) : ms.toFixed(1)} ms`
}

export const rateText = (perSecond: number): string =>
  perSecond > 0 && perSecond < 10 ? perSecond.toFixed(1) : countText(perSecond)

const SPANS = [
  [86_400, 'd'],
  [3600, 'h'],
  [60, 'min'],
  [1, 's'],
] as const

/** In its two largest units. */
export function spanText(seconds: number): string {
  const first = SPANS.findIndex(([length]) => seconds >= length)
  if (first < 0) return '0 s'
  const [length, unit] = SPANS[first]!
  const next = SPANS[first + 1]
  const rest = next === undefined ? 0 : Math.floor((seconds % length) / next[0])
  return `${Math.floor(seconds / length)} ${unit}${rest === 0 ? '' : ` ${rest} ${next![1]}`}`
}

export const listText = (names: readonly string[]): string =>
  names.length < 2 ? (names[0] ?? '') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`

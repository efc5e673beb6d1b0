export interface Point {
  /** Milliseconds. */
  readonly at: number
  readonly value: number
}

export interface Frame {
  readonly width: number
  readonly height: number
  /** The time at the right edge, and how much is shown. */
  readonly now: number
  readonly spanMs: number
  readonly most: number
}

/** The least of 1, 2 and 5 times a power of ten that is not below it. */
export function roundedUp(value: number): number {
  if (value <= 0) return 1
  const power = 10 ** Math.floor(Math.log10(value))
  return [1, 2, 5, 10].map(step => step * power).find(step => step >= value * 0.999_999)!
}

export const xOf = ({ width, now, spanMs }: Frame, at: number): number =>
  width - ((now - at) / spanMs) * width

export const yOf = ({ height, most }: Frame, value: number): number => height - (value / most) * height

/** Nobody looked at the page, or nobody answered. */
const GAP_MS = 4000

/** The line through the points, interrupted where some are missing. */
export function lineThrough(points: readonly Point[], frame: Frame): string {
  const parts = points.map(({ at, value }, index) => {
    const before = points[index - 1]
    const isNew = before === undefined || at - before.at > GAP_MS
    return `${isNew ? 'M' : 'L'}${xOf(frame, at).toFixed(1)} ${yOf(frame, value).toFixed(1)}`
  })
  return parts.join('')
}

/** The one that is closest in time; null: there is none. */
export const closest = (points: readonly Point[], at: number): Point | null =>
  points.reduce<Point | null>(
    (best, point) => (best === null || Math.abs(point.at - at) < Math.abs(best.at - at) ? point : best),
    null,
  )

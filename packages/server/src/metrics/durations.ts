import type { Sample } from './readMetric.js'

/** Upper bounds, in seconds: of kvorum's own histograms, of etcd's, and of those that gRPC middlewares have. */
export const BUCKETS = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]
export const DOUBLING_BUCKETS = Array.from({ length: 14 }, (_, exponent) => 0.001 * 2 ** exponent)
export const GRPC_BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/** All of them, so that what is counted once can be told under each name. */
const BOUNDS = [...new Set([...BUCKETS, ...DOUBLING_BUCKETS, ...GRPC_BUCKETS])].sort((a, b) => a - b)

/** How many took how long. */
export class Durations {
  /** By bound, not added up; the last one is for everything above. */
  readonly #counts: number[]
  readonly #bounds: readonly number[]
  #sum = 0

  /** Ascending. */
  constructor(bounds: readonly number[] = BOUNDS) {
    this.#bounds = bounds
    this.#counts = bounds.map(() => 0).concat(0)
  }

  observe(seconds: number): void {
    let bucket = 0
    while (bucket < this.#bounds.length && seconds > this.#bounds[bucket]!) bucket++
    this.#counts[bucket]! += 1
    this.#sum += seconds
  }

  /** How many there were in each bucket, over all of them. */
  static counts(all: readonly Durations[]): readonly number[] {
    return [...BOUNDS, Infinity].map((_, bucket) =>
      all.reduce((count, durations) => count + (durations.#counts[bucket] ?? 0), 0),
    )
  }

  /** One histogram of what all of them have counted; `buckets` are some of their bounds. */
  static samples(
    all: readonly Durations[],
    name: string,
    labels: Sample['labels'],
    buckets: readonly number[] = BUCKETS,
  ): Sample[] {
    const upTo = (bound: number): number =>
      all.reduce((count, durations) => count + durations.#upTo(bound), 0)
    const count = upTo(Infinity)
    return [
      ...buckets.map(le => ({ metricName: `${name}_bucket`, labels: { le, ...labels }, value: upTo(le) })),
      { metricName: `${name}_bucket`, labels: { le: '+Inf', ...labels }, value: count },
      { metricName: `${name}_sum`, labels, value: all.reduce((sum, durations) => sum + durations.#sum, 0) },
      { metricName: `${name}_count`, labels, value: count },
    ]
  }

  #upTo(bound: number): number {
    let count = 0
    for (
      let bucket = 0;
      bucket < this.#counts.length && (this.#bounds[bucket] ?? Infinity) <= bound;
      bucket++
    )
      count += this.#counts[bucket]!
    return count
  }
}

/** The bound in seconds that this share of what was counted between two moments stayed within; 0: there was nothing. */
export function percentileOf(share: number, now: readonly number[], before: readonly number[]): number {
  const counts = now.map((count, bucket) => count - before[bucket]!)
  let left = share * counts.reduce((sum, count) => sum + count, 0)
  if (left === 0) return 0
  const bucket = counts.findIndex(count => (left -= count) <= 0)
  return BOUNDS[Math.min(bucket, BOUNDS.length - 1)]!
}

import type { ClusterReport } from '@kvorum/model'

/** The whole cluster at a moment. */
export interface Sample {
  /** Milliseconds, on the clock of the page. */
  readonly at: number
  readonly reads: number
  readonly writes: number
  /** Of the member whose calls take longest. */
  readonly callMs: number
}

/** How much the charts show at least and at most. */
const SPAN_MS_MIN = 60_000
const SPAN_MS_MAX = 300_000

/** In whole minutes, so that the charts do not move all the time. */
export const spanOf = (samples: readonly Sample[], now: number): number =>
  Math.min(SPAN_MS_MAX, Math.max(1, Math.ceil((now - (samples[0]?.at ?? now)) / SPAN_MS_MIN)) * SPAN_MS_MIN)

export function sampleOf({ members }: ClusterReport, at: number): Sample {
  const reports = members.flatMap(({ report }) => report ?? [])
  return {
    at,
    reads: reports.reduce((sum, { readsPerSecond }) => sum + readsPerSecond, 0),
    writes: reports.reduce((sum, { writesPerSecond }) => sum + writesPerSecond, 0),
    callMs: reports.reduce((most, { callMs }) => Math.max(most, callMs), 0),
  }
}

/** Those that are older than the charts show are dropped. */
export const withSample = (samples: readonly Sample[], sample: Sample): readonly Sample[] => [
  ...samples.filter(({ at }) => at > sample.at - SPAN_MS_MAX && at < sample.at),
  sample,
]

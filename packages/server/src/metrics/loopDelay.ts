import { monitorEventLoopDelay, type IntervalHistogram } from 'node:perf_hooks'

const TIMER_MS = 10
const NANOS_PER_MS = 1e6

export const monitorLoop = (): IntervalHistogram => monitorEventLoopDelay({ resolution: TIMER_MS })

/** Node records the time between two runs of a timer. Only what exceeds the timer's interval is a delay. */
export const loopDelayMs = (recorded: IntervalHistogram, percentile: number): number =>
  recorded.count === 0 ? 0 : Math.max(0, recorded.percentile(percentile) / NANOS_PER_MS - TIMER_MS)

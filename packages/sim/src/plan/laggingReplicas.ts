import { withLags } from './races.js'
import type { ShardFaults } from './shardFaults.js'

/** Like lags, while a replica that is a few entries behind leaves its reads to the leader. */
export const withLaggingReplicas: ShardFaults = (base, random) => {
  const lags = withLags(base, random)
  return { ...lags, tuning: { ...lags.tuning, lagEntriesMax: random.pick([0, 3, 10]) } }
}

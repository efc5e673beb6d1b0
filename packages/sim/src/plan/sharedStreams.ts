import type { ShardFaults } from './shardFaults.js'

/** The faults of another profile, while clients keep several watches on one stream and ask for its progress. */
export const withSharedStreams: ShardFaults = (base, random) => ({
  ...base,
  workload: { ...base.workload, sharedStreams: random.int(3, 6) },
})

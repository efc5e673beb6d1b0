import type { ShardFaults } from './shardFaults.js'

/** The faults of another profile, while caches, watch queues and reads of the store share tiny budgets. */
export const withTightMemory: ShardFaults = (base, random) => ({
  ...base,
  tuning: {
    ...base.tuning,
    raftCacheBytesMax: 1_000_000,
    shardCachesBytesMax: random.pick([1, 2_000, 20_000]),
    watchBacklogBytesMax: random.pick([1, 1_000, 10_000]),
    largeReadBytes: random.pick([1, 200]),
    scanningReadsMax: random.pick([1, 2]),
    largeReadsMax: 1,
  },
})

import type { ShardFaults } from './shardFaults.js'

/** The faults of another profile, while the caches of all shards and the queues of all watch streams share tiny budgets. */
export const withTightMemory: ShardFaults = (base, random) => ({
  ...base,
  tuning: {
    ...base.tuning,
    raftCacheBytesMax: 1_000_000,
    shardCachesBytesMax: random.pick([1, 2_000, 20_000]),
    watchBacklogBytesMax: random.pick([1, 1_000, 10_000]),
  },
})

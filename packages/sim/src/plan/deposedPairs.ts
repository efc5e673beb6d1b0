import { SECOND } from '../determinism/schedule.js'
import type { ShardFaults } from './shardFaults.js'

/** The oracle is replaced without noticing, and one follower goes on asking it. */
export const withDeposedPairs: ShardFaults = base => ({
  ...base,
  faults: { ...base.faults, deposed: { every: 6 * SECOND, lastsMax: 6 * SECOND }, deposesPair: true },
})

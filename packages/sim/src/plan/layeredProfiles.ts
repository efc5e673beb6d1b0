import { withFewReplicas } from './fewReplicas.js'
import { withBackups } from './backups.js'
import { withCachedScans } from './cachedScans.js'
import { withDeposedPairs } from './deposedPairs.js'
import { withFences } from './fences.js'
import { withLaggingReplicas } from './laggingReplicas.js'
import { withLastingLoss } from './lastingLoss.js'
import { withLeasedWrites } from './leasedWrites.js'
import { withLines } from './lines.js'
import { withLongWalks } from './longWalks.js'
import { withManyChecks } from './manyChecks.js'
import { withManyShards } from './manyShards.js'
import {
  withBusyChains,
  withDetours,
  withHalfJoined,
  withLags,
  withLastCopies,
  withLateReplies,
  withLateShifts,
  withMergeChains,
  withQuickMerges,
  withShiftChanges,
  withStaleMaps,
  withStalledSplits,
  withStalledStores,
  withStragglers,
  withTurnover,
} from './races.js'
import { withRollingRestarts } from './rollingRestarts.js'
import { withSharedStreams } from './sharedStreams.js'
import { withSlowSnapshots } from './slowSnapshots.js'
import { withTightMemory } from './tightMemory.js'
import { withFilling } from './filling.js'
import { withHotShards } from './hotShards.js'
import {
  withBrokenClocks,
  withBrokenDisks,
  withCatchUps,
  withCrowds,
  withExpiries,
  withLaggards,
  withHandovers,
  withLongTurns,
  withMerges,
  withoutFaults,
  withPairMerges,
  withPairs,
  withQuota,
  withResends,
  withShortLogs,
  withSlowStores,
  withUpgrades,
  withUsers,
  type ShardFaults,
} from './shardFaults.js'

interface Layer {
  readonly add: ShardFaults
  /** Profiles, of which one is drawn. A name that is listed twice is twice as likely. */
  readonly bases: readonly string[]
}

/** Profiles that add their faults or their workload to another one. */
export const LAYERED_PROFILES = {
  shardDisks: { add: withBrokenDisks, bases: ['shards', 'moves'] },
  shardClocks: { add: withBrokenClocks, bases: ['shards', 'moves'] },
  merges: { add: withMerges, bases: ['shards', 'moves', 'sessions'] },
  resends: { add: withResends, bases: ['sessions'] },
  expiries: { add: withExpiries, bases: ['shards', 'moves', 'merges'] },
  slowStores: { add: withSlowStores, bases: ['shards', 'moves'] },
  slowSnapshots: { add: withSlowSnapshots, bases: ['links'] },
  shortLogs: { add: withShortLogs, bases: ['shards', 'moves'] },
  catchUps: { add: withCatchUps, bases: ['shards'] },
  faultless: { add: withoutFaults, bases: ['links'] },
  rollingRestarts: { add: withRollingRestarts, bases: ['links'] },
  busy: { add: withLongTurns, bases: ['shards', 'moves', 'merges', 'resends', 'members', 'elections'] },
  handovers: {
    add: withHandovers,
    bases: [
      'merges',
      'moves',
      'resends',
      'expiries',
      'shortLogs',
      'shardDisks',
      'shardClocks',
      'shardUpgrades',
      'members',
      'pairs',
      'upkeep',
      'swarm',
    ],
  },
  fewReplicas: {
    add: withFewReplicas,
    bases: ['moves', 'resends', 'expiries', 'slowStores', 'shortLogs', 'shardClocks', 'shardUpgrades'],
  },
  shardUsers: { add: withUsers, bases: ['shards', 'moves'] },
  shardQuota: { add: withQuota, bases: ['shards', 'moves'] },
  crowds: { add: withCrowds, bases: ['swarm', 'powerLoss', 'shards', 'moves', 'merges', 'fewReplicas'] },
  hotShards: { add: withHotShards, bases: ['shards', 'moves', 'moves', 'shardClocks'] },
  laggards: { add: withLaggards, bases: ['shards'] },
  lines: { add: withLines, bases: ['swarm', 'busy', 'moves', 'merges', 'shardDisks'] },
  leasedWrites: {
    add: withLeasedWrites,
    bases: ['shards', 'moves', 'merges', 'merges', 'busy', 'shardUpgrades', 'handovers', 'handovers'],
  },
  stragglers: {
    add: withStragglers,
    bases: ['merges', 'merges', 'resends', 'resends', 'moves', 'shardUsers', 'handovers'],
  },
  detours: { add: withDetours, bases: ['moves'] },
  staleMaps: { add: withStaleMaps, bases: ['shards', 'moves'] },
  lateReplies: { add: withLateReplies, bases: ['shards'] },
  stalledStores: { add: withStalledStores, bases: ['pairs', 'pairs', 'shards', 'moves'] },
  stalledSplits: { add: withStalledSplits, bases: ['shards'] },
  halfJoined: { add: withHalfJoined, bases: ['shards', 'pairs'] },
  lastCopies: { add: withLastCopies, bases: ['pairs'] },
  lags: {
    add: withLags,
    bases: [
      'members',
      'moves',
      'merges',
      'resends',
      'expiries',
      'shortLogs',
      'fewReplicas',
      'pairMerges',
      'shardDisks',
      'shardUpgrades',
      'shardUsers',
      'shardQuota',
      'leasedWrites',
      'sharedStreams',
      'tightMemory',
    ],
  },
  laggingReplicas: {
    add: withLaggingReplicas,
    bases: ['members', 'shards', 'moves', 'merges', 'sharedStreams', 'shardUsers', 'shardUpgrades'],
  },
  filling: {
    add: withFilling,
    bases: [
      'members',
      'shards',
      'moves',
      'merges',
      'resends',
      'expiries',
      'shardUsers',
      'shardQuota',
      'leasedWrites',
      'sharedStreams',
      'fences',
      'lines',
    ],
  },
  lastingLoss: {
    add: withLastingLoss,
    bases: ['shards', 'shards', 'moves', 'sessions', 'leasedWrites', 'fences'],
  },
  shiftChanges: { add: withShiftChanges, bases: ['shards', 'moves'] },
  turnover: { add: withTurnover, bases: ['shiftChanges'] },
  mergeChains: { add: withMergeChains, bases: ['shiftChanges', 'shiftChanges', 'turnover'] },
  busyChains: {
    add: withBusyChains,
    bases: [
      'merges',
      'resends',
      'leasedWrites',
      'shardUsers',
      'shardQuota',
      'sharedStreams',
      'fences',
      'lines',
      'lastingLoss',
    ],
  },
  lateShifts: { add: withLateShifts, bases: ['shiftChanges'] },
  manyChecks: { add: withManyChecks, bases: ['beats'] },
  quickMerges: { add: withQuickMerges, bases: ['resends'] },
  fences: { add: withFences, bases: ['shards', 'moves', 'merges', 'busy', 'shardUpgrades'] },
  sharedStreams: {
    add: withSharedStreams,
    bases: ['shards', 'moves', 'merges', 'fewReplicas', 'laggards', 'powerLoss', 'rowRot'],
  },
  tightMemory: {
    add: withTightMemory,
    bases: ['shards', 'moves', 'merges', 'crowds', 'sharedStreams', 'shardDisks'],
  },
  backups: {
    add: withBackups,
    bases: [
      'shards',
      'moves',
      'moves',
      'merges',
      'merges',
      'fewReplicas',
      'handovers',
      'shardDisks',
      'staleMaps',
      'detours',
      'turnover',
      'fences',
      'slowStores',
      'expiries',
    ],
  },
  manyShards: {
    add: withManyShards,
    bases: [
      'shards',
      'moves',
      'moves',
      'merges',
      'merges',
      'sharedStreams',
      'handovers',
      'fences',
      'backups',
      'leasedWrites',
    ],
  },
  longWalks: { add: withLongWalks, bases: ['powerLoss', 'upkeep', 'shards', 'merges', 'backups', 'backups'] },
  cachedScans: { add: withCachedScans, bases: ['swarm', 'shards', 'merges'] },
  deposedPairs: { add: withDeposedPairs, bases: ['deposed'] },
  pairs: { add: withPairs, bases: ['shards'] },
  pairMerges: { add: withPairMerges, bases: ['pairs'] },
  shardUpgrades: { add: withUpgrades, bases: ['shards', 'moves'] },
} as const satisfies Record<string, Layer>

export const isLayered = (name: string): name is keyof typeof LAYERED_PROFILES =>
  Object.hasOwn(LAYERED_PROFILES, name)

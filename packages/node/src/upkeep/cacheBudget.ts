import type { Millis } from '@kvorum/model'
import { limitCache, type Raft } from '@kvorum/raft'
import type { NodeState, Turn } from '../state/state.js'
import { fairShare } from '../store/logBudget.js'
import { copyOldest, limitRecent, type RecentEvents } from '../watch/recent.js'

/**
 * Each replica keeps log entries in memory for its followers, and each hub keeps events for its watchers. Their own limits would add
 * up to gigabytes with many shards, so each kind also has a budget for the whole node. The largest are cut first, and whoever needs
 * what was cut reads it from disk. Part of the duties.
 */
export function keepCacheBudget({ state, now }: Turn): void {
  const budget = state.options.limits.shardCachesBytesMax
  const recents = recentsOf(state)
  cutToBudget(raftsOf(state), budget, ({ cache }) => cache.bytes, limitCache)
  cutToBudget(recents, budget, ({ bytes }) => bytes, limitRecent)
  copyOldEvents(recents, now)
}

/** Little enough to keep the turn short. */
const COPIED_BYTES_MAX = 64 * 1024

/** For hubs that get no further events, and so copy nothing themselves. */
function copyOldEvents(recents: readonly RecentEvents[], now: Millis): void {
  for (let at = 0, left = COPIED_BYTES_MAX; at < recents.length && left > 0;) {
    const bytes = copyOldest(recents[at]!, now)
    if (bytes === 0) at++
    left -= bytes
  }
}

function cutToBudget<Cache>(
  caches: readonly Cache[],
  budget: number,
  bytesOf: (cache: Cache) => number,
  limit: (cache: Cache, bytesMax: number) => void,
): void {
  if (caches.reduce((sum, cache) => sum + bytesOf(cache), 0) <= budget) return
  const bytesMax = fairShare(caches.map(bytesOf), budget)
  for (const cache of caches) limit(cache, bytesMax)
}

/** Replicas that have moved away keep their log, in case the shard comes back. */
function raftsOf({ groups, replicas }: NodeState): Raft[] {
  const rafts: Raft[] = []
  for (const { raft } of groups.values()) if (raft !== null) rafts.push(raft)
  for (const { group } of replicas.retired.values()) if (group?.raft) rafts.push(group.raft)
  return rafts
}

function recentsOf({ hub }: NodeState): RecentEvents[] {
  const recents: RecentEvents[] = []
  for (const hubs of [hub.shards, hub.merged, hub.remote.hubs])
    for (const { recent } of hubs.values()) if (recent.bytes > 0) recents.push(recent)
  return recents
}

import type { Turn } from '../state/state.js'
import { askCurrent } from './asking.js'
import { isSynced, putOffProgress, toldBy, type ShardHub, type Watcher } from './hub.js'
import { shardsOf } from './hubState.js'
import type { Merging } from './merging.js'
import { headerAt, respond } from './publish.js'

/** Idle watchers that asked for it hear now and then how far they are. Called by the node's housekeeping. */
export function notifyProgress(turn: Turn): void {
  const merged = new Map<ShardHub, Watcher[]>()
  for (const watcher of dueForProgress(turn)) {
    const { shard } = watcher
    if (!isSynced(watcher)) putOffProgress(turn, watcher)
    else if (shard.merging === null) tellProgress(turn, watcher)
    else if (merged.has(shard)) merged.get(shard)!.push(watcher)
    else merged.set(shard, [watcher])
  }
  for (const [shard, watchers] of merged)
    if (shard.merging !== null) notifyMerged(turn, shard, shard.merging, watchers)
}

function dueForProgress({ state, now }: Turn): Watcher[] {
  const due: Watcher[] = []
  for (const watcher of state.hub.notified) {
    if (now - watcher.lastSentAt < state.options.progressNotifyMs) break
    due.push(watcher)
  }
  return due
}

/** First the oracle is asked how far they could be; when they are there, they are told. */
function notifyMerged(turn: Turn, shard: ShardHub, merging: Merging, watchers: readonly Watcher[]): void {
  const { progress } = merging
  if (progress === 'none') {
    merging.progress = 'asked'
    askCurrent(turn, (_, revision) => {
      merging.progress = revision
      merging.wanted = Math.max(merging.wanted, revision)
    })
    return
  }
  if (progress === 'asked' || toldBy(shard) < progress) return
  merging.progress = 'none'
  for (const watcher of watchers) tellProgress(turn, watcher)
}

function tellProgress(turn: Turn, watcher: Watcher): void {
  const shards = shardsOf(turn, watcher.shard)
  if (shards === null || shards.revision < watcher.header) return
  if (watcher.next > shards.revision + 1) {
    // It stays due if its hub merely lags behind. One that starts in the future may wait for long.
    if (watcher.next > turn.state.seen.revision + 1) putOffProgress(turn, watcher)
    return
  }
  putOffProgress(turn, watcher)
  watcher.header = shards.revision
  const header = headerAt(turn, watcher.shard.groups[0], shards.revision)
  respond(turn, watcher.stream, { kind: 'progress', header, watchId: watcher.id })
}

import type { Turn } from '../state/state.js'
import { cancelUnserved } from './catchUp.js'
import { addBehind, removeBehind, syncedWatchers, toldBy, type ShardHub, type Watcher } from './hub.js'
import { noteInterest } from './interest.js'
import { groupsFor, hasNoState, hubFor } from './scope.js'

/**
 * Watchers of a hub that is about other shards than there are now, because a replica was replaced by a snapshot from
 * behind a split, has left this node or come to it, or because a shard elsewhere was split. They go on, from what they were told last, at the hub of the right shards, as
 * soon as these are here. That may take as long as the snapshots of a large store; a watch that is canceled ends for good.
 */
export function strand(turn: Turn, name: string, hub: ShardHub): void {
  const told = toldBy(hub)
  for (const watcher of syncedWatchers(hub)) {
    watcher.next = Math.max(watcher.next, told + 1)
    addBehind(watcher)
  }
  if (hub.remote === null) turn.state.hub.merged.delete(name)
  else turn.state.hub.remote.hubs.delete(name)
  turn.state.hub.stranded.push(hub)
}

export function placeStranded(turn: Turn): void {
  const { hub } = turn.state
  for (const old of hub.stranded)
    for (const watcher of [...old.behind]) if (!hasNoState(turn, watcher.range)) place(turn, watcher)
  hub.stranded = hub.stranded.filter(old => old.behind.size > 0)
}

/** There is no hub only where a replica is beyond repair. */
function place(turn: Turn, watcher: Watcher): void {
  const found = hubFor(turn, groupsFor(turn, watcher.range))
  if (found !== null) {
    removeBehind(watcher)
    watcher.shard = found
    noteInterest(watcher)
    addBehind(watcher)
  } else cancelUnserved(turn, watcher)
}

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
  addStranded(turn, hub)
}

/** All its watchers must be behind. */
export function addStranded({ state }: Turn, hub: ShardHub): void {
  state.hub.stranded.push(hub)
  state.hub.unplaced = 0
}

/** If more watchers than this wait for a snapshot, looking at them in every turn would slow the node. */
const FEW = 100

/** Says whether it has tried. `isDue`: once a heartbeat. */
export function placeStranded(turn: Turn, isDue: boolean): boolean {
  const { hub } = turn.state
  if (hub.stranded.length === 0 || (hub.unplaced > FEW && !isDue)) return false
  for (const old of hub.stranded)
    for (const watcher of [...old.behind]) if (!hasNoState(turn, watcher.range)) place(turn, watcher)
  hub.stranded = hub.stranded.filter(old => old.behind.size > 0)
  hub.unplaced = hub.stranded.reduce((sum, { behind }) => sum + behind.size, 0)
  return true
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

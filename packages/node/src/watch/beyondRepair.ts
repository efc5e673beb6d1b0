import { isBeyondRepair } from '../store/repairs.js'
import type { Group, Turn } from '../state/state.js'
import { cancelUnserved } from './catchUp.js'
import { syncedWatchers } from './hub.js'

/** The watchers of a damaged replica wait for its repair. If none is coming, they are ended, so that their clients can go elsewhere. */
export function endWatchesBeyondRepair(turn: Turn, group: Group): void {
  if (!isBeyondRepair(group)) return
  const { shards, merged } = turn.state.hub
  for (const hub of [shards.get(group.id), ...merged.values()]) {
    if (hub === undefined || !hub.groups.includes(group.id)) continue
    for (const watcher of [...syncedWatchers(hub), ...hub.behind]) cancelUnserved(turn, watcher)
  }
}

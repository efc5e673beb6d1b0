import type { GroupId } from '@kvorum/model'
import { isBeyondRepair, isUnfilled } from '../store/repairs.js'
import type { Group, Turn } from '../state/state.js'
import { cancelUnserved } from './catchUp.js'
import { syncedWatchers } from './hub.js'

/** A repair that has begun has cleared the damaged rows and lifted the quarantine. It can still be left without a sender. */
const lacksRepair = (group: Group): boolean =>
  isBeyondRepair(group) || (group.repairs.foundAt.length > 0 && isUnfilled(group))

/** Whether one of these replicas was damaged, and no repair is coming. */
export function anyLacksRepair({ state }: Turn, ids: readonly GroupId[]): boolean {
  return ids.some(id => {
    const group = state.groups.get(id)
    return group !== undefined && lacksRepair(group)
  })
}

/** The watchers of a damaged replica wait for its repair. If none is coming, they are ended, so that their clients can go elsewhere. */
export function endWatchesBeyondRepair(turn: Turn, group: Group): void {
  if (!lacksRepair(group)) return
  const { shards, merged } = turn.state.hub
  for (const hub of [shards.get(group.id), ...merged.values()]) {
    if (hub === undefined || !hub.groups.includes(group.id)) continue
    for (const watcher of [...syncedWatchers(hub), ...hub.behind]) cancelUnserved(turn, watcher)
  }
}

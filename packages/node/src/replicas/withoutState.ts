import { startRaft } from '../consensus/startRaft.js'
import { forgetState, waitForSnapshot } from '../state/groupMachine.js'
import type { Group, Turn } from '../state/state.js'
import { createShardHub } from '../watch/hub.js'
import { NO_KEYS } from './claims.js'

/**
 * The rows of a replica could not be loaded. Its log and its vote are sound: it takes part by them, and a snapshot brings
 * the rest. Whom the group consists of it knows where its log says so; else it hears it with the snapshot, and leads
 * nobody before.
 */
export function startWithoutState(turn: Turn, group: Group): void {
  const { state } = turn
  if (group.recovered === null || state.groups.get(group.id) !== group) return
  forgetState(group.machine)
  waitForSnapshot(group.machine)
  if (group.range !== null) {
    group.range = NO_KEYS
    group.rangeLost = true
    state.hub.shards.set(group.id, createShardHub([group.id], 0))
  }
  startRaft(turn, group)
}

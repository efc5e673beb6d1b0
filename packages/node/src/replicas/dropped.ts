import { META_GROUP } from '@kvorum/model'
import { takeReads } from '../reads/reads.js'
import { leads } from '../state/membership.js'
import type { Group, Turn } from '../state/state.js'
import { ask } from '../transactions/asking.js'
import { isOracleMode } from '../watch/leaveDense.js'

/** In heartbeats. Being wrong only sends requests a longer way. */
const SILENCE_MAX = 3

/**
 * A leader stops talking to a replica that it removes, and does not tell it. The replica is deleted only when the whole move is
 * over, which can take as long as another snapshot. Until then, requests and watches must not wait for it. Part of the duties.
 */
export function noticeDropped(turn: Turn, group: Group, isWanted: boolean): void {
  group.isDropped = !isWanted && isOracleMode(group) && hearsNoLeader(turn, group)
  if (group.isDropped) turn.routing.push(...takeReads(group))
}

/**
 * A configuration in the log may name this replica because the map here is behind. Or it was never committed, and no leader is
 * going to replace it. Only a map from after the configuration can tell. This asks for one.
 */
export function isMapNewerThan(turn: Turn, configuration: object): boolean {
  const { doubted } = turn.state.replicas
  if (doubted.has(configuration)) return doubted.get(configuration) === 'mapIsNewer'
  doubted.set(configuration, 'asked')
  ask(turn, META_GROUP, { kind: 'barrier' }, (_, { ok }) => {
    if (ok) doubted.set(configuration, 'mapIsNewer')
    else doubted.delete(configuration)
  })
  return false
}

const hearsNoLeader = ({ state, now }: Turn, group: Group): boolean =>
  group.raft !== null && !leads(group) && now - group.raft.contactAt > SILENCE_MAX * state.options.heartbeatMs

import { levelInUse, mayUse } from '../state/membership.js'
import type { NodeState, Turn } from '../state/state.js'
import { LENDS_FROM_LEVEL } from '../transactions/lending.js'
import { isOutdated } from './levels.js'

/**
 * Whether a session that is opened now can be lent. A single shard has nobody to lend to, and leaves the level as it is: an older
 * release can still open its data.
 */
export const mayLend = (state: NodeState): boolean =>
  levelInUse(state) >= LENDS_FROM_LEVEL || (state.shards.shards.length > 1 && mayUse(state, LENDS_FROM_LEVEL))

/** Those that waited go on as soon as they can be lent, or in the older way when that takes too long. */
export function resumeUnlent(turn: Turn): void {
  const { state, now } = turn
  const { levels } = state
  if (levelInUse(state) < LENDS_FROM_LEVEL && isOutdated(state, LENDS_FROM_LEVEL))
    levels.unlentUntil = -Infinity
  else if (levels.unlentUntil === -Infinity) levels.unlentUntil = Infinity
  if (levels.unlent.length === 0) return
  levels.unlentUntil = Math.min(levels.unlentUntil, now + state.options.electionTimeoutMs)
  if (!mayLend(state) && now < levels.unlentUntil) return
  turn.routing.push(...levels.unlent.filter(call => !call.done))
  levels.unlent = []
}

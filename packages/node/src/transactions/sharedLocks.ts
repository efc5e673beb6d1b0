import type { Level } from '@kvorum/model'
import { levelInUse, mayUse } from '../state/membership.js'
import type { NodeState } from '../state/state.js'

/** From this level on, transactions that only read or compare a key can hold its lock together. */
const SHARED_LOCKS_FROM_LEVEL: Level = 9

export const sharesLocks = (state: NodeState): boolean => levelInUse(state) >= SHARED_LOCKS_FROM_LEVEL

/** Also asks for the level, which rules out a downgrade. So call it only when two readers of a key are in each other's way. */
export const mayShareLocks = (state: NodeState): boolean => mayUse(state, SHARED_LOCKS_FROM_LEVEL)

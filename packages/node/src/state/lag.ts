import type { Millis } from '@kvorum/model'
import { leads } from './membership.js'
import type { Group } from './state.js'

/** A replica has so much to apply that clients should not wait for it. See replicas/lagging.ts. */
export interface Lag {
  readonly since: Millis
  /** It has installed a snapshot, for a move or otherwise, or has fallen behind in its log. */
  readonly cause: 'move' | 'snapshot' | 'log'
}

/** Whether reads and watches are better served by the shard's leader. */
export const isLagging = (group: Group): boolean => group.lag !== null && !leads(group)

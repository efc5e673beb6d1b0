import type { Millis } from '@kvorum/model'
import { leads } from './membership.js'
import type { Group } from './state.js'

/** A replica has so much to apply that clients should not wait for it. See replicas/lagging.ts. */
export interface Lag {
  readonly since: Millis
  /** It has installed a snapshot, for a move or otherwise, or has fallen behind in its log. */
  readonly cause: 'move' | 'snapshot' | 'log'
  /** It passes a leadership on no sooner than this. */
  handsOverAt: Millis
}

/** Whether reads that need its newest entries go to the leader. */
export const isLagging = (group: Group): boolean => group.lag !== null && !leads(group)

/**
 * Watchers that were served from elsewhere during the snapshot stay there. Those of a replica that falls behind in its log stay with it:
 * it will have all their events, and the leader may have compacted some.
 */
export const lagsAfterSnapshot = (group: Group): boolean => isLagging(group) && group.lag?.cause !== 'log'

/** Its member goes on as it did without a replica. */
export const lagsAfterMove = (group: Group): boolean => isLagging(group) && group.lag?.cause === 'move'

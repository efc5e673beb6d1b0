import type { Millis } from '@kvorum/model'
import type { NodeState } from '../state/state.js'

export const DRAIN_MS_MAX = 3_000
/** How often a node that is stopping asks whether its drain is over. */
export const DRAIN_LOOK_MS = 5
/** The other members go on sending requests to a leader until they have heard of the next one. */
const HEARD_OF_MS = 100

/** Decides when a node that was told to stop may close its connections. */
export class Drain {
  readonly #state: NodeState
  readonly #until: Millis
  #idleFrom: Millis = 0

  constructor(state: NodeState, now: Millis) {
    this.#state = state
    this.#until = now + DRAIN_MS_MAX
  }

  /** `hasWork`: the driver has unanswered requests of clients, or inputs for the next turn. */
  isOver(now: Millis, hasWork: boolean): boolean {
    if (now >= this.#until) return true
    if (leadsOthers(this.#state)) this.#idleFrom = now + HEARD_OF_MS
    return !hasWork && this.#state.calls.ofPeers === 0 && now >= this.#idleFrom
  }
}

/** A member that is alone has nobody to hand over to. */
const leadsOthers = ({ groups, peers }: NodeState): boolean =>
  peers.size > 0 && [...groups.values()].some(group => group.raft?.role === 'leader')

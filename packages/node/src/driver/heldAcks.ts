import type { NodeId } from '@kvorum/model'
import type { Parcel } from '../state/types.js'

/**
 * A follower gets the answer to a forwarded write together with the new commit index, in an append without entries. Acknowledging
 * that at once would delay the client's answer, and wake the leader for nothing. So the acknowledgement leaves with the next message
 * to that member: at the latest, with the answer to its next heartbeat.
 */
export class HeldAcks {
  readonly #held = new Map<NodeId, Parcel>()

  /** False: they have to be sent now. At most one is held for each member. */
  hold(to: NodeId, parcels: readonly Parcel[]): boolean {
    if (parcels.length !== 1 || !isEmptyAck(parcels[0]!) || this.#held.has(to)) return false
    this.#held.set(to, parcels[0]!)
    return true
  }

  /** The same parcels, behind the one that was held for that member. */
  release(to: NodeId, parcels: readonly Parcel[]): readonly Parcel[] {
    const held = this.#held.size === 0 ? undefined : this.#held.get(to)
    if (held === undefined) return parcels
    this.#held.delete(to)
    return [held, ...parcels]
  }

  /** It is lost with the connection, like everything else that was on its way. */
  drop(to: NodeId): void {
    this.#held.delete(to)
  }
}

function isEmptyAck(parcel: Parcel): boolean {
  if (parcel.kind !== 'raft') return false
  const { message } = parcel
  return message.kind === 'appendReply' && !message.rejected && message.match === message.prevIndex
}

import type { Revision } from '@kvorum/model'
import { createReader, keysSnapshot, overlaySnapshot, type Machine, type Reader } from '@kvorum/machine'
import { takeId, type Turn } from '../state/state.js'

/** The shard at this moment: what is not in the store yet, and a view of the store that goes with it. */
export function takeReadView(turn: Turn, shard: Machine, at?: Revision): { reader: Reader; view: number } {
  return { reader: createReader(shard, overlaySnapshot(turn.state.overlay), at), view: takeId(turn.state) }
}

/** The same for a read of keys alone, which does not make the shards write their late rows. */
export function takeKeysView(turn: Turn, shard: Machine, at?: Revision): { reader: Reader; view: number } {
  return { reader: createReader(shard, keysSnapshot(turn.state.overlay), at), view: takeId(turn.state) }
}

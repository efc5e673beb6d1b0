import type { GroupId, Millis, TransactionId } from '@kvorum/model'

/** What a leader watches of its shard's transactions; see orphans.ts. */
export interface Orphans {
  /** Prepared, by the very object that is their id in the shard's state. */
  readonly held: Map<TransactionId, Watched>
  /** Decided, as the primary. */
  readonly records: Map<TransactionId, Watched>
}

/** Since when this leadership has known of it, and whether it does something about it. */
export interface Watched {
  since: Millis
  busy: boolean
  /** Of a record: shards that have ended their part of it, and those that are still to be told. Null: nobody was told yet. */
  telling: { readonly told: Set<GroupId>; readonly untold: Set<GroupId> } | null
}

export const createOrphans = (): Orphans => ({ held: new Map(), records: new Map() })

import type { Transactions } from './transactions.js'

/**
 * What a merge needs of the transactions in its two shards (docs/decisions/0031-merges.md). The right shard is frozen, and
 * then the left one absorbs it. No transaction is handed over.
 */

/**
 * Null: not yet. The writes of a prepared transaction would never arrive. And once the shard is gone, whoever asks it for a
 * record is told that there is none, which means an abort.
 */
export function freeze(state: Transactions): Transactions | null {
  if (state.prepared.length > 0) return null
  if (state.records.some(({ outcome }) => outcome.kind === 'commit')) return null
  return { ...state, frozen: true }
}

/** A shard carries out whatever lies in its range when a transaction ends: it would repeat the part of the right shard. */
export const mayAbsorb = ({ prepared }: Transactions): boolean => prepared.length === 0

import { encodeShardCommand } from '@kvorum/model'
import { recordOf } from '@kvorum/placement'
import type { Part } from './parts.js'
import type { Replica } from './replica.js'

/**
 * Finishes the transactions over several shards that a replica has prepared, if their decision has survived. The others have
 * no effect in it. Returns how many of those may have been committed by the lost members.
 */
export async function finishTransactions(replica: Replica, parts: readonly Part[]): Promise<number> {
  let undecided = 0
  for (const { id, primary } of replica.transactions.prepared) {
    const decider = parts.find(part => part.replica?.group === primary)
    const record = decider?.replica ? recordOf(decider.replica.transactions, id) : undefined
    if (record !== undefined)
      await replica.append(encodeShardCommand({ kind: 'end', id, outcome: record.outcome }))
    else if (decider?.hasAllEntries !== true) undecided++
  }
  return undecided
}

import { encodeShardCommand, type TransactionId } from '@kvorum/model'
import { sameTransaction } from '@kvorum/placement'
import type { Part } from './parts.js'
import type { Decision, Replica } from './replica.js'

/**
 * Finishes the transactions over several shards that a replica has prepared, if their decision has survived. The others have
 * no effect in it. Returns how many of those may have been committed by the lost members.
 */
export async function finishTransactions(
  replica: Replica,
  parts: readonly Part[],
  replicas: readonly Replica[],
): Promise<number> {
  let undecided = 0
  for (const { id, primary } of replica.transactions.prepared) {
    const decider = parts.find(part => part.replica?.group === primary)
    const decision = decisionOf(id, replicas, decider?.replica ?? null)
    if (decision !== undefined)
      await replica.append(encodeShardCommand({ kind: 'end', id, outcome: decision.outcome }))
    else if (decider?.hasAllEntries !== true) undecided++
  }
  return undecided
}

/** The best copy may have forgotten what an older one, or another shard, still has. But only its own uncommitted entries are kept. */
function decisionOf(
  id: TransactionId,
  replicas: readonly Replica[],
  best: Replica | null,
): Decision | undefined {
  const isIt = (decision: Decision): boolean => sameTransaction(decision.id, id)
  return (
    best?.decisions.find(isIt) ??
    replicas.map(({ decisions }) => decisions.find(isIt)).find(decision => decision?.isCommitted)
  )
}

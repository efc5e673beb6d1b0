import type { Configuration } from './configuration.js'
import type { OracleWorld, Shard, TransactionOp, World } from './world.js'

/**
 * The part of a world that later steps depend on. Worlds that differ only in how they came about have the same essence, and
 * only one of them is explored. It leaves out log entries that everybody has applied, the order of messages in flight (they
 * arrive in any order), and the start of operations that have already been checked.
 */
export function essenceOf(plan: Configuration, world: World): object {
  return {
    ...world,
    oracle: ofOracle(world.oracle),
    shards: world.shards.map(shard => ofShard(plan, world, shard)),
    writes: world.writes.map(op => (op.stage === 'done' && plan.breach === null ? null : op)),
    transactions: world.transactions.map(ofTransaction),
  }
}

function sorted<Item>(items: readonly Item[], keyOf: (item: Item) => string): readonly Item[] {
  if (items.length < 2) return items
  const keyed = items.map(item => ({ item, key: keyOf(item) }))
  return keyed.sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key)).map(({ item }) => item)
}

const ofOracle = (oracle: OracleWorld): OracleWorld =>
  oracle.answers.length < 2
    ? oracle
    : { ...oracle, answers: sorted(oracle.answers, answer => JSON.stringify(answer)) }

const ofTransaction = (op: TransactionOp): TransactionOp => ({
  ...op,
  born: op.decision === null ? op.born : 0,
  asked: op.asked && op.coordinator !== null,
  messages: sorted(op.messages, ({ kind, group, copies, waited }) => `${kind} ${group} ${copies} ${waited}`),
})

function ofShard(plan: Configuration, { watch, far }: World, shard: Shard): unknown {
  // A compaction searches the whole log.
  if (plan.compact) return shard
  const { group, term, committed, end, log } = shard
  const isRead = watch !== null || far !== null || plan.reads.length > 0
  // Transactions only talk to the current leader.
  const needsDeposed = isRead || plan.writes.length > 0 || plan.dense || plan.merge !== null
  const agents = needsDeposed ? shard.agents : shard.agents.filter(agent => agent.term === term)
  const watched = watch === null ? committed : (watch.replicas.find(one => one.group === group)?.applied ?? 0)
  // A new leader takes over the committed state in one step.
  const from = Math.min(watched, ...agents.map(({ leader, applied }) => (leader.open ? applied : committed)))
  // Only readers are told indexes.
  const origin = isRead ? 0 : from
  const leaders = isRead
    ? agents
    : agents.map(agent => (agent.leader.open ? { ...agent, applied: agent.applied - origin } : agent.term))
  return [group, term, committed - origin, end, log.slice(from), leaders]
}

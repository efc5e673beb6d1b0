import { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import type { Io } from '../io.js'
import { nameOf } from './shardNames.js'
import { examineShards, noMajorityText, shardsWithoutMajority } from './shardState.js'

/**
 * Warns if a shard without a majority may need this member. At a terminal it then asks, and throws unless the answer is yes.
 * Scripts cannot answer, and expect the removal to succeed as it does in etcd, so they only get the warning.
 */
export async function confirmRemoval(io: Io, connection: Connection, id: bigint): Promise<void> {
  const list = await examineShards(connection).catch(() => null)
  if (list === null || !list.nodes.some(node => node.node_id === id && node.name !== '')) return
  // The list does not name the members that a shard is moving away from.
  const shards = shardsWithoutMajority(list).filter(
    ({ replica_ids: replicas, state }) => replicas.includes(id) || state === pb.ShardState.MOVING,
  )
  if (shards.length === 0) return
  const name = nameOf(list, id)
  io.say(
    `Warning: ${noMajorityText(shards)}. Removing or replacing ${name} will not fix that, and cannot be undone.\n` +
      'Start the missing members with their data instead. If it is lost, see kvorum recover --help.',
  )
  if (io.prompt === null || io.errorScreen === null) return
  const typed = await io.prompt({
    prompt: `Remove ${name} anyway? [y/N] `,
    history: [],
    discardsPasted: true,
    complete: async line => [[], line],
  })
  if (typed.kind !== 'line' || !/^y(es)?$/i.test(typed.line.trim()))
    throw new Error(`${name} was not removed.`)
}

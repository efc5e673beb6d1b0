import type { pb } from '@kvorum/protocol'
import type { Command } from '../command.js'
import type { Connection } from '../connection.js'
import type { Printer } from '../format/printer.js'
import { accepted } from '../parsed.js'
import { hex, listShards, memberNamed, nameOf, parseMember } from './shardNames.js'
import { noMajorityText, shardsWithoutMajority, TO_RESTORE_MAJORITY, withStuckMoves } from './shardState.js'
import { defineRootVerb, NO_FLAGS } from './verb.js'

const TITLES = ['ID', 'NAME', 'STATE', 'SHARDS', 'LEADS']

const stateOf = ({ connected, draining, is_learner: learner }: pb.ShardNode): string =>
  [
    connected ? 'connected' : 'missing',
    ...(learner ? ['learner'] : []),
    ...(draining ? ['draining'] : []),
  ].join(' ')

const rowOf = (node: pb.ShardNode): string[] => [
  hex(node.node_id),
  node.name,
  stateOf(node),
  String(node.shards),
  String(node.leads),
]

const list = defineRootVerb({
  name: 'node list',
  usage: '[flags]',
  summary: 'Lists the members, with the number of shards that each holds and leads.',
  details: `Simple output: ${TITLES.join(', ').toLowerCase()}. As seen by the member that answers.`,
  flags: NO_FLAGS,
  rest: { least: 0, most: 0 },
  prepare: () => accepted(null),
  ask: connection => listShards(connection),
  simple: (out, { nodes }) => {
    for (const node of nodes) out.line(rowOf(node).join(', '))
  },
  fields: printNodeFields,
  table: ({ nodes }) => ({ head: TITLES, rows: nodes.map(rowOf) }),
})

function printNodeFields(out: Printer, { nodes }: pb.ListShardsResponse): void {
  for (const node of nodes) {
    out.field('NodeID', node.node_id)
    out.field('Name', Buffer.from(node.name))
    out.field('Connected', node.connected)
    out.field('Draining', node.draining)
    out.field('Shards', node.shards)
    out.field('Leads', node.leads)
    out.line('')
  }
}

async function obstacleToDrain(
  connection: Connection,
  known: pb.ListShardsResponse,
  id: bigint,
): Promise<string | null> {
  const shards = shardsWithoutMajority(await withStuckMoves(connection, known)).filter(
    ({ replica_ids: replicas }) => replicas.includes(id),
  )
  return shards.length === 0
    ? null
    : `${nameOf(known, id)} cannot hand over all its replicas while ${noMajorityText(shards)}.\n${TO_RESTORE_MAJORITY}`
}

/** Names the members that are down and could take a replica that has no other place. Null: there are none. */
function targetsDown(known: pb.ListShardsResponse, id: bigint): string | null {
  const usable = known.nodes.filter(({ draining, is_learner: learner }) => !draining && !learner)
  const down = known.shards
    .filter(({ replica_ids: replicas }) => replicas.includes(id))
    .map(({ replica_ids: replicas }) => usable.filter(node => !replicas.includes(node.node_id)))
    .filter(targets => targets.every(({ connected }) => !connected))
    .flat()
  const lines = [...new Set(down)].map(
    node => `${nameOf(known, node.node_id)} is down. Start it, or replace it if it is lost.`,
  )
  return lines.length === 0
    ? null
    : [`no other member can take the replicas of ${nameOf(known, id)}:`, ...lines].join('\n')
}

/**
 * The server's refusals name neither a shard nor a member. It advises adding a member even if one only has to be started, and older
 * servers even if a shard has no majority.
 */
async function whyRefused(
  error: unknown,
  connection: Connection,
  known: pb.ListShardsResponse,
  id: bigint,
): Promise<string | null> {
  const text = error instanceof Error ? error.message : ''
  if (text.includes('unhealthy cluster')) return obstacleToDrain(connection, known, id)
  if (!text.includes('no other member can take the replicas')) return null
  return (await obstacleToDrain(connection, known, id)) ?? targetsDown(known, id)
}

const drainVerb = (verb: 'drain' | 'undrain', summary: string, done: string): Command =>
  defineRootVerb({
    name: `node ${verb}`,
    usage: '<name or member id>',
    summary,
    flags: NO_FLAGS,
    rest: { least: 1, most: 1 },
    prepare: ({ rest: [node = ''] }) => parseMember(node),
    prints: 'kvorum.v1.Shard/Drain',
    ask: async (connection, node, io) => {
      const known = await listShards(connection)
      const request = { node_id: memberNamed(known, node), undo: verb === 'undrain' }
      const response = await connection
        .call('kvorum.v1.Shard/Drain', request)
        .catch(async (error: unknown) => {
          const reason = await whyRefused(error, connection, known, request.node_id)
          throw reason === null ? error : new Error(reason, { cause: error })
        })
      const obstacle = request.undo ? null : await obstacleToDrain(connection, known, request.node_id)
      if (obstacle !== null) io.say(`Warning: ${obstacle}`)
      return response
    },
    simple: (out, _, node) => out.line(`Member ${node} ${done}`),
  })

export const nodeCommands: readonly Command[] = [
  list,
  drainVerb(
    'drain',
    'Moves all replicas away from a member.',
    'is being drained. kvorum node list shows the progress',
  ),
  drainVerb('undrain', 'Allows replicas on a drained member again.', 'can hold replicas again'),
]

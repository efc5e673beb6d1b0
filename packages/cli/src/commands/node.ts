import type { pb } from '@kvorum/protocol'
import type { Command } from '../command.js'
import type { Printer } from '../format/printer.js'
import { accepted } from '../parsed.js'
import { hex, listShards, memberNamed, parseMember } from './shardNames.js'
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

const drainVerb = (verb: 'drain' | 'undrain', summary: string, done: string): Command =>
  defineRootVerb({
    name: `node ${verb}`,
    usage: '<name or member id>',
    summary,
    flags: NO_FLAGS,
    rest: { least: 1, most: 1 },
    prepare: ({ rest: [node = ''] }) => parseMember(node),
    ask: async (connection, node) =>
      connection.call('kvorum.v1.Shard/Drain', {
        node_id: memberNamed(await listShards(connection), node),
        undo: verb === 'undrain',
      }),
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

import { pb } from '@kvorum/protocol'
import type { Command } from '../command.js'
import { key, text } from '../flag.js'
import type { Printer } from '../format/printer.js'
import { quote } from '../format/quote.js'
import { ESCAPED_FLAG, givenBytes } from '../keyRange.js'
import { accepted, rejected } from '../parsed.js'
import { idleText } from './idlePlan.js'
import {
  listShards,
  memberNamed,
  memberNames,
  nameOf,
  parseShard,
  throwAsTyped,
  type Names,
} from './shardNames.js'
import { examineShards, shardState, type ShardList } from './shardState.js'
import { defineRootVerb, NO_FLAGS } from './verb.js'

const TITLES = ['SHARD', 'FROM', 'TO', 'LEADER', 'REPLICAS', 'EPOCH', 'SIZE', 'STATE']

/** An end without a key is the end of all keys. */
const endOf = ({ end }: pb.ShardDescription): string => (end.length === 0 ? '-' : quote(end))

const rowsOf = (response: ShardList): string[][] =>
  response.shards.map(shard => [
    String(shard.shard),
    quote(shard.start),
    endOf(shard),
    shard.leader_id === 0n ? '?' : nameOf(response, shard.leader_id),
    shard.replica_ids.map(id => nameOf(response, id)).join(' '),
    String(shard.epoch),
    String(shard.logical_bytes),
    shardState(response, shard),
  ])

const list = defineRootVerb({
  name: 'shard list',
  usage: '[flags]',
  summary: 'Lists the shards with their keys, leaders, replicas and state.',
  details:
    `Simple output: ${TITLES.join(', ').toLowerCase()}. FROM is inclusive and TO is exclusive;\n` +
    '- is the end of the keyspace. EPOCH is the version of that range, and goes up with each split or merge.\n' +
    'SIZE is the size in bytes of the replica on the member that you asked. If it has none,\n' +
    'it is what the leader last reported, or 0 if there is no report yet. After a split it is an estimate: each part\n' +
    'starts with half of the size, wherever the keys are. ? means that the leader did not respond within\n' +
    'two seconds, and "no majority" that too few replicas are reachable. -w json prints more details.',
  flags: NO_FLAGS,
  rest: { least: 0, most: 0 },
  prepare: () => accepted(null),
  prints: 'kvorum.v1.Shard/List',
  ask: connection => examineShards(connection),
  json: ({ stuck: _stuck, ...response }) => response,
  simple: (out, response) => {
    for (const row of rowsOf(response)) out.line(row.join(', '))
  },
  fields: (out, response) => {
    for (const shard of response.shards) printShardFields(out, response, shard)
  },
  table: response => ({ head: TITLES, rows: rowsOf(response) }),
})

function printShardFields(out: Printer, response: ShardList, shard: pb.ShardDescription): void {
  out.field('Shard', shard.shard)
  out.field('Start', shard.start)
  out.field('End', shard.end)
  out.field('Epoch', shard.epoch)
  out.field('LeaderID', shard.leader_id)
  for (const id of shard.replica_ids) out.field('ReplicaID', id)
  out.field('LogicalBytes', shard.logical_bytes)
  out.field('State', shardState(response, shard))
  out.line('')
}

const SPLIT_FLAGS = {
  ...ESCAPED_FLAG,
  at: key('First key of the new shard.'),
  shard: text('number', 'Refuse the split if another shard contains the key.'),
} as const

const split = defineRootVerb({
  name: 'shard split',
  usage: '--at <key> [flags]',
  summary: 'Splits a shard in two. No data is copied.',
  flags: SPLIT_FLAGS,
  rest: { least: 0, most: 0 },
  prepare: ({ flags }) => {
    if (flags.at === '') return rejected('--at is required: the first key of the new shard')
    const shard = flags.shard === '' ? accepted(0) : parseShard(flags.shard)
    if (!shard.ok) return shard
    const at = givenBytes(flags.at, flags)
    if (!at.ok) return at
    return accepted({ at: at.value, shard: shard.value })
  },
  ask: (connection, request) => connection.call('kvorum.v1.Shard/Split', request),
  simple: (out, { right }, { at }) => out.line(`Keys from ${quote(at)} onward move to shard ${right}`),
  fields: (out, { right }) => out.field('Right', right),
})

const merge = defineRootVerb({
  name: 'shard merge',
  usage: '<shard> <shard> [flags]',
  summary: 'Merges two neighbouring shards. No data is copied.',
  details: 'Both must be on the same members. The one with the lower keys keeps its number.',
  flags: NO_FLAGS,
  rest: { least: 2, most: 2 },
  prepare: ({ rest: [first = '', second = ''] }) => {
    const [shard, other] = [parseShard(first), parseShard(second)]
    if (!shard.ok) return shard
    return other.ok ? accepted({ shard: shard.value, other: other.value }) : other
  },
  ask: (connection, request) => connection.call('kvorum.v1.Shard/Merge', request),
  simple: (out, _, { shard, other }) =>
    out.line(`Merging shards ${shard} and ${other}; kvorum shard list shows the progress`),
})

const MOVE_FLAGS = {
  from: text('member', 'Name or id of the member that gives up the replica.'),
  to: text('member', 'Name or id of the member that gets it.'),
} as const

const move = defineRootVerb({
  name: 'shard move',
  usage: '<shard> --from <member> --to <member>',
  summary: 'Moves a replica from one member to another.',
  flags: MOVE_FLAGS,
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [given = ''], flags: { from, to } }) => {
    const shard = parseShard(given)
    if (!shard.ok) return shard
    if (from === '' || to === '') return rejected('--from and --to are needed: names or ids of members')
    return accepted({ shard: shard.value, from, to })
  },
  ask: async (connection, { shard, from, to }) => {
    const known = await listShards(connection)
    const ends = { from_id: memberNamed(known, from), to_id: memberNamed(known, to) }
    return connection
      .call('kvorum.v1.Shard/Move', { shard, ...ends })
      .catch((error: unknown) => throwAsTyped(error, known, [from, to]))
  },
  simple: (out, _, { shard, from, to }) =>
    out.line(
      `A replica of shard ${shard} is moving from ${from} to ${to}; kvorum shard list shows the progress`,
    ),
})

const TRANSFER_FLAGS = { to: text('member', 'Name or id of a member with a replica of the shard.') } as const

const transfer = defineRootVerb({
  name: 'shard transfer',
  usage: '<shard> --to <member>',
  summary: 'Moves the leadership of a shard to another replica.',
  details:
    'The balancer leaves the leadership and that replica in place for an hour, or until the member is drained or has\n' +
    'been down for ten seconds. In a cluster with one shard, use kvorum move-leader.',
  flags: TRANSFER_FLAGS,
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [given = ''], flags: { to } }) => {
    const shard = parseShard(given)
    if (!shard.ok) return shard
    return to === ''
      ? rejected('--to is needed: the name or id of a member')
      : accepted({ shard: shard.value, to })
  },
  ask: async (connection, { shard, to }) => {
    const known = await listShards(connection)
    return connection
      .call('kvorum.v1.Shard/Transfer', { shard, to_id: memberNamed(known, to) })
      .catch((error: unknown) => throwAsTyped(error, known, [to]))
  },
  simple: (out, _, { shard, to }) => out.line(`Shard ${shard} is now led by ${to}`),
})

const { MERGE, MOVE, SPLIT } = pb.ShardStepKind
const R = pb.ShardStepReason
const REASONS: ReadonlyMap<number, string> = new Map([
  [R.NODE_DEAD, 'the member has been down for too long'],
  [R.NODE_GONE, 'the member was removed'],
  [R.NODE_DRAINING, 'the member is being drained'],
  [R.TOO_FEW_REPLICAS, 'the shard has too few replicas'],
  [R.TOO_MANY_REPLICAS, 'the shard has too many replicas'],
  [R.ZONES_UNEVEN, 'another zone has fewer of its replicas'],
  [R.REPLICAS_UNEVEN, 'the member has more replicas than others'],
  [R.BYTES_UNEVEN, 'the member has more data than others'],
  [R.LEADERS_UNEVEN, 'the member leads more shards than others'],
  [R.BYTES_MANY, 'it is larger than --shard-split-size'],
  [R.BYTES_FEW, 'together they are smaller than --shard-merge-size'],
  [R.REQUESTS_UNEVEN, 'it is busy, and its member gets far more requests than another'],
  [R.TO_BE_MERGED, 'it will be merged with the shard before it'],
  [R.REQUESTS_MANY, 'it gets far more requests than others'],
])

const reasonText = (reason: number): string => REASONS.get(reason) ?? `of reason ${reason}`

const stepText = (step: pb.ShardStep, names: Names): string => {
  const { kind, shard, from_id: from, to_id: to, reason, split_at: at } = step
  if (kind === MERGE)
    return `shard ${shard}: merge with shard ${step.merge_right}, because ${reasonText(reason)}`
  if (kind === SPLIT) return `shard ${shard}: split at ${quote(at)}, because ${reasonText(reason)}`
  const ends = [
    ...(from === 0n ? [] : [`from ${nameOf(names, from)}`]),
    ...(to === 0n ? [] : [`to ${nameOf(names, to)}`]),
  ].join(' ')
  const what =
    kind === MOVE
      ? from === 0n
        ? 'add a replica'
        : to === 0n
          ? 'remove a replica'
          : 'move a replica'
      : 'move the leadership'
  return `shard ${shard}: ${what} ${ends}, because ${reasonText(reason)}`
}

const reasonName = (reason: number): string =>
  Object.entries(R).find(([, number]) => number === reason)?.[0] ?? String(reason)

const plan = defineRootVerb({
  name: 'shard plan',
  usage: '[flags]',
  summary: 'Prints what the balancer is about to do, and why. Changes nothing.',
  details:
    'The balancer spreads the leaders evenly: the number of shards that members lead differs by at most one, or\n' +
    'occasionally by two if members hold only some of the shards.',
  flags: NO_FLAGS,
  rest: { least: 0, most: 0 },
  prepare: () => accepted(null),
  prints: 'kvorum.v1.Shard/Plan',
  ask: async connection => {
    const response = await connection.call('kvorum.v1.Shard/Plan', {})
    if (response.steps.length > 0) return { names: await memberNames(connection), known: null, ...response }
    // The list only explains an empty plan, so the command works without it.
    return { names: { nodes: [] }, known: await examineShards(connection).catch(() => null), ...response }
  },
  json: ({ names: _names, known: _known, ...response }) => response,
  simple: (out, response) => {
    for (const step of response.steps) out.line(stepText(step, response.names))
    if (response.steps.length === 0) out.line(idleText(response, response.known))
  },
  fields: (out, { replicas, automatic, steps, names }) => {
    out.field('Replicas', replicas)
    out.field('Automatic', automatic)
    for (const step of steps) out.field('Step', stepText(step, names))
  },
  table: ({ steps, names }) => ({
    head: ['SHARD', 'STEP', 'FROM', 'TO', 'REASON'],
    rows: steps.map(({ shard, kind, from_id: from, to_id: to, reason, split_at: at, merge_right: right }) => [
      String(shard),
      kind === SPLIT
        ? `split at ${quote(at)}`
        : kind === MERGE
          ? `merge with ${right}`
          : kind === MOVE
            ? 'move'
            : 'transfer',
      from === 0n ? '-' : nameOf(names, from),
      to === 0n ? '-' : nameOf(names, to),
      reasonName(reason),
    ]),
  }),
})

export const shardCommands: readonly Command[] = [list, split, merge, move, transfer, plan]

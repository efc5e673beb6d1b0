import type { RawResponse } from '@kvorum/client'
import { utf8 } from '@kvorum/model'
import { pb } from '@kvorum/protocol'
import { defineClientCommand, refuse, type Command } from '../command.js'
import { BAD_VALUE, DONE, FAILED } from '../exitStatus.js'
import type { Connection } from '../connection.js'
import { askEvery, CLUSTER_FLAG, endpointsToAsk, type EndpointAnswer } from '../everyEndpoint.js'
import { count, duration, toggle, type FlagTable } from '../flag.js'
import { durationText } from '../format/duration.js'
import { explicit } from '../format/json.js'
import { createPrinter, printHeaderFields, type Printer } from '../format/printer.js'
import { tableText } from '../format/table.js'
import type { Format, GlobalValues } from '../globals.js'
import type { Io } from '../io.js'
import { accepted, rejected } from '../parsed.js'
import { ALL_COLUMNS, FEW_COLUMNS, statusFields, statusRow } from './status.js'
import type { ShardList } from './shardState.js'
import { placedShards, statusNotes } from './statusNotes.js'

const FORMATS: readonly Format[] = ['simple', 'json', 'fields', 'table']

/** One endpoint's response, in every output format. */
interface Shown {
  readonly simple: string
  readonly json: string
  /** Its row in the table. */
  readonly row: readonly string[]
  fields(out: Printer): void
}

function print(out: Printer, titles: readonly string[], answers: readonly Shown[]): void {
  if (out.format === 'json') out.line(`[${answers.map(({ json }) => json).join(',')}]`)
  else if (out.format === 'fields') for (const answer of answers) answer.fields(out)
  else if (out.format === 'simple') for (const { simple } of answers) out.line(simple)
  else {
    const rows = answers.map(({ row }) => row)
    out.line(tableText(titles, rows))
  }
}

/** Reports the endpoints that failed, and returns the responses of the others. */
function answered<Value>(
  io: Io,
  what: string,
  answers: readonly EndpointAnswer<Value>[],
): { readonly endpoint: string; readonly value: Value }[] {
  for (const answer of answers)
    if (!answer.ok) io.say(`Failed to get the ${what} of endpoint ${answer.endpoint} (${answer.reason})`)
  return answers.flatMap(answer => (answer.ok ? [{ endpoint: answer.endpoint, value: answer.value }] : []))
}

interface StatusFlags {
  readonly cluster: boolean
  readonly watch?: boolean
  readonly interval?: number
}

const WATCH_FLAGS = {
  ...CLUSTER_FLAG,
  watch: toggle('Show members, shards, leaders, lag and health, refreshing until you stop the command.'),
  interval: duration('Refresh interval for --watch; at least 100ms.', 2000),
} as const

const INTERVAL_LEAST_MS = 100

const WATCH_DETAILS = `
With --watch all members are shown: ! marks what is wrong, * what is being changed, and both come first. LAG is how many entries
of the log a member has not applied yet. A member that takes more than a second to respond is shown as silent.
NO_COLOR=1 turns colours off. If the output is not a terminal, each refresh prints a new block.`

const statusNamed = (
  name: string,
  columns: typeof ALL_COLUMNS,
  flags: typeof CLUSTER_FLAG | typeof WATCH_FLAGS,
): Command =>
  defineClientCommand<FlagTable, StatusFlags>({
    name,
    usage: '[flags]',
    summary: 'Prints the status of each endpoint.',
    details: `Simple output: ${Object.keys(columns).join(', ').toLowerCase()}.${'watch' in flags ? WATCH_DETAILS : ''}`,
    flags,
    formats: FORMATS,
    rest: { least: 0, most: 0 },
    prepare: args => accepted(args.flags as unknown as StatusFlags),
    run: async (io, globals, flags) => {
      if (flags.watch === true) return watchStatus(io, globals, flags.interval ?? 0)
      const endpoints = await endpointsToAsk(io, globals, flags)
      let shards: Promise<ShardList | null> | undefined
      const answers = await askEvery(io, globals, endpoints, async connection => {
        const status = await connection.call('etcdserverpb.Maintenance/Status', {})
        // Only the first member to answer is asked about the shards.
        if (name === 'status') await (shards ??= placedShards(connection))
        return status
      })
      const found = answered(io, 'status', answers)
      print(
        createPrinter(io, globals),
        Object.keys(columns),
        found.map(({ endpoint, value }) => ({
          simple: statusRow(columns, endpoint, value).join(', '),
          json: explicit({ Endpoint: endpoint, Status: value }),
          row: statusRow(columns, endpoint, value),
          fields: out => statusFields(out, endpoint, value),
        })),
      )
      const shown = found.map(({ value }) => value.header?.member_id ?? 0n)
      for (const note of statusNotes((await shards) ?? null, shown)) io.say(note)
      return found.length === answers.length ? DONE : FAILED
    },
  })

/** Loaded on demand. */
async function watchStatus(io: Io, globals: GlobalValues, intervalMs: number): Promise<number> {
  if (!['simple', 'table'].includes(globals['write-out']))
    return refuse(io, 'status', rejected(`--watch prints no ${globals['write-out']}`, BAD_VALUE))
  const { followStatus } = await import('../live/follow.js')
  return followStatus(io, globals, Math.max(intervalMs, INTERVAL_LEAST_MS))
}

const HASH_FLAGS = {
  ...CLUSTER_FLAG,
  rev: count('revision', "Hash up to this revision; 0 is the endpoint's latest."),
} as const

const hashKv = defineClientCommand<typeof HASH_FLAGS, { readonly cluster: boolean; readonly rev: number }>({
  name: 'endpoint hashkv',
  usage: '[flags]',
  summary: 'Prints a hash of the data on each endpoint, to compare members.',
  details:
    'Simple output: endpoint, hash, revision. All members have the same hash for the same --rev, unless one of them has\n' +
    'compacted more of the history.',
  flags: HASH_FLAGS,
  formats: FORMATS,
  rest: { least: 0, most: 0 },
  prepare: ({ flags }) => accepted(flags),
  run: async (io, globals, flags) => {
    const endpoints = await endpointsToAsk(io, globals, flags)
    const answers = await askEvery(io, globals, endpoints, connection =>
      connection.call('etcdserverpb.Maintenance/HashKV', { revision: flags.rev }),
    )
    const found = answered(io, 'hash', answers)
    print(
      createPrinter(io, globals),
      ['ENDPOINT', 'HASH', 'HASH REVISION'],
      found.map(({ endpoint, value }) => ({
        simple: `${endpoint}, ${value.hash}, ${value.hash_revision}`,
        json: explicit({ Endpoint: endpoint, HashKV: value }),
        row: [endpoint, String(value.hash), String(value.hash_revision)],
        fields: out => printHashFields(out, endpoint, value),
      })),
    )
    return found.length === answers.length ? DONE : FAILED
  },
})

function printHashFields(
  out: Printer,
  endpoint: string,
  { header, hash, hash_revision: revision }: RawResponse<'etcdserverpb.Maintenance/HashKV'>,
): void {
  printHeaderFields(out, header)
  out.field('Endpoint', Buffer.from(endpoint))
  out.field('Hash', hash)
  out.field('HashRevision', revision)
  out.line('')
}

const health = defineClientCommand<typeof CLUSTER_FLAG, { readonly cluster: boolean }>({
  name: 'endpoint health',
  usage: '[flags]',
  summary: 'Checks that each endpoint answers a linearizable read and has no alarm.',
  details: 'An endpoint is also healthy if this user may not read the key "health".',
  flags: CLUSTER_FLAG,
  formats: FORMATS,
  rest: { least: 0, most: 0 },
  prepare: ({ flags }) => accepted(flags),
  run: async (io, globals, flags) => {
    const endpoints = await endpointsToAsk(io, globals, flags)
    const answers = await askEvery(io, globals, endpoints, problemAt)
    const shown = answers.map(showHealth)
    const out = createPrinter(io, globals)
    if (out.format !== 'simple') print(out, ['ENDPOINT', 'HEALTH', 'TOOK', 'ERROR'], shown)
    else
      for (const { simple, healthy } of shown)
        if (healthy) out.line(simple)
        else io.say(simple)
    if (shown.every(({ healthy }) => healthy)) return DONE
    io.say('Error: unhealthy cluster')
    return FAILED
  },
})

/** Returns the problem, or '' if there is none. */
async function problemAt(connection: Connection): Promise<string> {
  try {
    await connection.call('etcdserverpb.KV/Range', { key: utf8('health') })
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ERR_KV_PERMISSION_DENIED')) throw error
  }
  const { alarms } = await connection.call('etcdserverpb.Maintenance/Alarm', {
    action: pb.AlarmRequestAlarmAction.GET,
  })
  return alarms.length === 0
    ? ''
    : `Active Alarm(s): ${alarms.map(({ alarm }) => alarmName(alarm)).join(' ')}`
}

export const alarmName = (alarm: number): string =>
  Object.entries(pb.AlarmType).find(([, number]) => number === alarm)?.[0] ?? String(alarm)

function showHealth(answer: EndpointAnswer<string>): Shown & { readonly healthy: boolean } {
  const { endpoint } = answer
  const took = durationText(answer.tookMs)
  const error = answer.ok ? answer.value : answer.reason
  const healthy = error === ''
  return {
    healthy,
    simple: healthy
      ? `${endpoint} is healthy: successfully committed proposal: took = ${took}`
      : `${endpoint} is unhealthy: failed to commit proposal: ${error}`,
    json: explicit({ endpoint, health: healthy, took, ...(healthy ? {} : { error }) }),
    row: [endpoint, String(healthy), took, error],
    fields: out => {
      out.field('Endpoint', Buffer.from(endpoint))
      out.field('Health', healthy)
      out.field('Took', took)
      out.field('Error', error)
      out.line('')
    },
  }
}

export const endpointCommands: readonly Command[] = [
  health,
  statusNamed('endpoint status', ALL_COLUMNS, CLUSTER_FLAG),
  hashKv,
  statusNamed('status', FEW_COLUMNS, WATCH_FLAGS),
]

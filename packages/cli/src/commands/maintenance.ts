import { pb } from '@kvorum/protocol'
import { defineClientCommand, type Command } from '../command.js'
import { DONE, FAILED } from '../exitStatus.js'
import type { Connection } from '../connection.js'
import { askEndpoint, CLUSTER_FLAG, endpointsToAsk } from '../everyEndpoint.js'
import { text, toggle, type FlagValues } from '../flag.js'
import { createPrinter, type Printer } from '../format/printer.js'
import type { Io } from '../io.js'
import { ownerOf } from '../ownerOf.js'
import { accepted, rejected } from '../parsed.js'
import { alarmName } from './endpoint.js'
import { defineVerb, NO_FLAGS } from './verb.js'

const { GET, DEACTIVATE } = pb.AlarmRequestAlarmAction

const ALARM_VERB = {
  usage: '',
  flags: NO_FLAGS,
  rest: { least: 0, most: 0 },
  prepare: () => accepted(null),
  simple: (out: Printer, { alarms }: pb.AlarmResponse): void => {
    for (const { memberID, alarm } of alarms) out.line(`memberID:${memberID} alarm:${alarmName(alarm)} `)
  },
  fields: (out: Printer, { alarms }: pb.AlarmResponse): void => {
    for (const { memberID, alarm } of alarms) {
      out.field('MemberID', memberID)
      out.field('AlarmType', alarmName(alarm))
      out.line('')
    }
  },
  table: ({ alarms }: pb.AlarmResponse) => ({
    head: ['MEMBER ID', 'ALARM'],
    rows: alarms.map(({ memberID, alarm }) => [String(memberID), alarmName(alarm)]),
  }),
} as const

const alarmList = defineVerb({
  ...ALARM_VERB,
  name: 'alarm list',
  summary: 'Lists the active alarms.',
  ask: connection => connection.call('etcdserverpb.Maintenance/Alarm', { action: GET }),
})

/** One after the other; the answer names those that were taken back. */
async function disarm(connection: Connection): Promise<pb.AlarmResponse> {
  const found = await connection.call('etcdserverpb.Maintenance/Alarm', { action: GET })
  const alarms: pb.AlarmMember[] = []
  let { header } = found
  for (const alarm of found.alarms) {
    const gone = await connection.call('etcdserverpb.Maintenance/Alarm', { action: DEACTIVATE, ...alarm })
    header = gone.header
    alarms.push(...gone.alarms)
  }
  return { header, alarms }
}

const alarmDisarm = defineVerb({
  ...ALARM_VERB,
  name: 'alarm disarm',
  summary: 'Clears all alarms, and prints them.',
  details: 'For NOSPACE, first free space by compacting or deleting; otherwise the alarm returns.',
  ask: disarm,
})

const COMPACTION_FLAGS = {
  physical: toggle('Wait until the old versions are removed from disk.'),
} as const

const compaction = defineVerb({
  name: 'compaction',
  usage: '<revision> [--physical]',
  summary: 'Removes the history before a revision (also: compact).',
  flags: COMPACTION_FLAGS,
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [given = ''], flags: { physical } }) => {
    const revision = /^[0-9]+$/.test(given) ? Number(given) : NaN
    return Number.isSafeInteger(revision)
      ? accepted({ revision, physical })
      : rejected(`"${given}" is not a revision`, FAILED)
  },
  ask: (connection, request) => connection.call('etcdserverpb.KV/Compact', request),
  simple: (out, _response, { revision }) => out.line(`compacted revision ${revision}`),
})

/** One member after the other: an etcd server answers nobody meanwhile. */
const DEFRAG_FLAGS = {
  ...CLUSTER_FLAG,
  'data-dir': text('path', 'Data directory of a stopped server, instead of endpoints.'),
} as const

type DefragFlags = FlagValues<typeof DEFRAG_FLAGS>

const defrag = defineClientCommand<typeof DEFRAG_FLAGS, DefragFlags>({
  name: 'defrag',
  usage: '[flags]',
  summary: 'Frees disk space on etcd servers. kvorum needs no defragmentation.',
  flags: DEFRAG_FLAGS,
  rest: { least: 0, most: 0 },
  prepare: ({ flags }) => accepted(flags),
  run: async (io, globals, flags) => {
    if (flags['data-dir'] !== '') return defragFolder(io, flags['data-dir'])
    const out = createPrinter(io, globals)
    let code = DONE
    const endpoints = await endpointsToAsk(io, globals, flags)
    for (const [at, endpoint] of endpoints.entries()) {
      // An etcd may take minutes for each, and says nothing meanwhile.
      io.errorScreen?.write(`Defragmenting ${endpoint} (${at + 1} of ${endpoints.length})`)
      const done = await askEndpoint(io, globals, endpoint, connection =>
        connection.call('etcdserverpb.Maintenance/Defragment', {}),
      )
      io.errorScreen?.write('\r\x1b[K')
      if (done.ok) out.line(`Finished defragmenting etcd member[${endpoint}]`)
      else {
        io.say(`Failed to defragment etcd member[${endpoint}] (${done.reason})`)
        code = FAILED
      }
    }
    return code
  },
})

async function defragFolder(io: Io, path: string): Promise<number> {
  const owner = await ownerOf(path)
  if (owner === 'etcd')
    throw new Error(
      `${path} is the data directory of an etcd: use etcdutl defrag, or convert it with ` +
        `kvorum snapshot restore ${path}`,
    )
  io.say(`${path} needs no defragmentation: kvorum frees disk space while it runs.`)
  return DONE
}

export const maintenanceCommands: readonly Command[] = [alarmList, alarmDisarm, compaction, defrag]

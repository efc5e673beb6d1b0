import type { ClusterReport, Finding } from '@kvorum/model'
import { defineClientCommand } from '../command.js'
import type { Connection } from '../connection.js'
import { DONE, FAILED } from '../exitStatus.js'
import { createPrinter } from '../format/printer.js'
import type { Io } from '../io.js'
import { accepted } from '../parsed.js'
import { withConnection } from '../session.js'
import { explainDenial, NO_FLAGS } from './verb.js'

const lineOf = ({ severity, member, text, next }: Finding): string =>
  `${severity === 'critical' ? 'CRITICAL' : 'Warning'}: ${member === '' ? '' : `${member}: `}${text}\n  ${next}`

const MEASURE_MS = 2_200

/** Members measure their event loops only while somebody asks. */
async function measuredReport(io: Io, connection: Connection): Promise<ClusterReport> {
  const ask = async (): Promise<ClusterReport> =>
    JSON.parse((await connection.call('kvorum.v1.Report/Cluster', {})).json) as ClusterReport
  const first = await ask()
  if (!first.members.some(({ report }) => report?.eventLoopDelayMs === 0)) return first
  await io.pause(MEASURE_MS)
  return ask()
}

export const doctor = defineClientCommand<typeof NO_FLAGS, null>({
  name: 'doctor',
  usage: '[flags]',
  summary: 'Checks the cluster for current and upcoming problems, and suggests fixes.',
  details:
    'One member collects data from all the others about disks, processors, clocks, certificates, the network between each\n' +
    'pair, the quota, watchers and busy shards. The status is 0 if it finds nothing, and 1 otherwise. With authentication,\n' +
    'it needs the role root.',
  flags: NO_FLAGS,
  formats: ['simple', 'json'],
  rest: { least: 0, most: 0 },
  prepare: () => accepted(null),
  run: (io, globals) =>
    withConnection(io, globals, async connection => {
      const { findings, members } = await measuredReport(io, connection).catch(explainDenial)
      const out = createPrinter(io, globals)
      if (out.format === 'json') out.line(JSON.stringify(findings))
      else if (findings.length > 0) out.line(findings.map(lineOf).join('\n'))
      else
        out.line(
          `Nothing is wrong with the ${members.length === 1 ? 'member' : `${members.length} members`}.`,
        )
      return findings.length === 0 ? DONE : FAILED
    }),
})

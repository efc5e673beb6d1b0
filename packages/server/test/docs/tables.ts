import { readFileSync } from 'node:fs'
import { parse } from 'yaml'
import { ERRORS, RPCS, STATUS } from '@kvorum/protocol'
import { ETCD_FLAGS } from '#src/config/etcdFlags.js'
import type { Flag } from '#src/config/flag.js'
import { FLAG_TABLES } from '#src/config/flags.js'
import { ALIAS_NAMES } from '#src/config/names.js'
import { allMetrics } from './metrics.js'

const code = (text: string): string => `\`${text}\``
const table = (heading: readonly string[], rows: readonly (readonly string[])[]): string =>
  [heading, heading.map(() => '---'), ...rows]
    .map(cells => `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n')

/** Names of other flags, and values, in the text of `--help`. */
const marked = (help: string): string =>
  help.replaceAll('<', '\\<').replaceAll(/(?<![\w`-])--[a-z][a-z0-9-]*(=\w+)?/g, code)

function flags(): string {
  const rowOf = ([name, flag]: readonly [string, Flag<unknown>]): string[] => [
    code(`--${name}`),
    flag.fallback === '' ? '' : code(flag.fallback),
    marked(flag.help),
  ]
  return FLAG_TABLES.map(
    ([heading, group]) =>
      `## ${heading.replace(/:$/, '')}\n\n${table(['Flag', 'Default', 'Meaning'], Object.entries(group).map(rowOf))}`,
  ).join('\n\n')
}

/** Flags of etcd without an effect, and refused ones, by the reason. */
function foreignFlags(): string {
  const byReason = new Map<string, string[]>()
  for (const [name, { help }] of Object.entries(ETCD_FLAGS))
    byReason.set(help, [...(byReason.get(help) ?? []), code(`--${name}`)])
  return table(
    ['Flags', 'What happens'],
    [...byReason].map(([reason, names]) => [names.join(', '), marked(reason)]),
  )
}

const otherNames = (): string => `${ALIAS_NAMES.map(name => code(`--${name}`)).join(', ')}.`

function calls(): string {
  const services = [...new Set(RPCS.map(rpc => rpc.service))]
  return services
    .map(service => {
      const rows = RPCS.filter(rpc => rpc.service === service).map(rpc => [
        code(rpc.method),
        [rpc.requestStream && 'requests', rpc.responseStream && 'answers'].filter(Boolean).join(' and '),
        rpc.gateway.map(code).join(', '),
      ])
      return `## ${service}\n\n${table(['Method', 'Stream of', 'Path for JSON (POST)'], rows)}`
    })
    .join('\n\n')
}

function errors(): string {
  const rows = Object.values(ERRORS).map(({ status, text }) => ({ ...STATUS[status], text }))
  rows.sort((a, b) => a.grpc - b.grpc)
  return table(
    ['Message', 'gRPC status', 'HTTP'],
    rows.map(({ text, name, grpc, http }) => [code(text), `${name} (${grpc})`, String(http)]),
  )
}

interface Rules {
  readonly groups: readonly {
    readonly rules: readonly {
      readonly alert: string
      readonly labels: { readonly severity: string }
      readonly annotations: { readonly description: string }
    }[]
  }[]
}

const ALERTS = new URL('../../../../../deploy/observe/alerts.yml', import.meta.url)

function alerts(): string {
  const { groups } = parse(readFileSync(ALERTS, 'utf8')) as Rules
  const rows = groups.flatMap(({ rules }) =>
    rules.map(({ alert, labels, annotations }) => [
      code(alert),
      labels.severity,
      marked(annotations.description),
    ]),
  )
  return table(['Alert', 'Severity', 'What to do'], rows)
}

async function metrics(): Promise<string> {
  const rows = (await allMetrics())
    .map(({ name, type, help }) => [code(name), type, marked(help)])
    .sort(([a], [b]) => (a! < b! ? -1 : 1))
  return table(['Metric', 'Type', 'Meaning'], rows)
}

/** What stands between the comments "`npm run docs`: NAME" and "end" in a page. */
export const TABLES: Readonly<Record<string, () => string | Promise<string>>> = {
  flags,
  foreignFlags,
  otherNames,
  calls,
  errors,
  alerts,
  metrics,
}

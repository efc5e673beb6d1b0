import type { Arguments } from './arguments.js'
import { FAILED } from './exitStatus.js'
import type { Flag, FlagTable } from './flag.js'
import type { Environment } from './io.js'
import { accepted, rejected, type Parsed } from './parsed.js'

/**
 * Flags that the server has, too. In its environment, a container's for example, `KVORUM_MAX_REQUEST_BYTES` is meant for it and
 * not for the command.
 */
export const OF_SERVERS: readonly string[] = [
  'max-request-bytes',
  'discovery-srv',
  'discovery-srv-name',
  'debug',
]

/** The first one that is set counts. */
export function variableNames(flag: string): string[] {
  const own = flag.toUpperCase().replaceAll('-', '_')
  return [...(OF_SERVERS.includes(flag) ? [] : [`KVORUM_${own}`]), `ETCDCTL_${own}`]
}

/** The variable of a flag: `KVORUM_DIAL_TIMEOUT`, or as etcdctl spells it. Null: neither says anything. */
function variableOf(flag: string, env: Environment): { readonly name: string; readonly text: string } | null {
  for (const name of variableNames(flag)) {
    const text = env[name]?.trim() ?? ''
    if (text !== '') return { name, text }
  }
  return null
}

/** Flags that were not written have the values of their variables, as far as `names` says that they have any. */
export function withVariables<Table extends FlagTable>(
  table: Table,
  names: readonly string[],
  args: Arguments<Table>,
  env: Environment,
): Parsed<Arguments<Table>> {
  const values: Record<string, unknown> = { ...args.flags }
  for (const name of names) {
    const flag: Flag<unknown> | undefined = table[name]
    const variable = flag === undefined || args.given.has(name) ? null : variableOf(name, env)
    if (flag === undefined || variable === null) continue
    const value = flag.parse(variable.text)
    if (!value.ok) return rejected(`${variable.name} ${value.reason}, not "${variable.text}"`, FAILED)
    values[name] = value.value
  }
  return accepted({ ...args, flags: values as Arguments<Table>['flags'] })
}

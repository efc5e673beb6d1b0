import { isText } from './byteText.js'
import { parseArguments, type Arguments } from './arguments.js'
import { GLOBALS, type Format, type GlobalValues } from './globals.js'
import { withPassword } from './password.js'
import { accepted, rejected, type Parsed, type Rejected } from './parsed.js'
import { withDiscovery } from './discovery.js'
import { BAD_VALUE, DONE } from './exitStatus.js'
import { duration, type FlagTable } from './flag.js'
import type { Environment, Io } from './io.js'
import { withVariables } from './variables.js'

export interface Command {
  /** As typed: `get`, `lease grant`. */
  readonly name: string
  /** What follows the name in the first line of help. */
  readonly usage: string
  readonly summary: string
  /** More lines for `--help`. */
  readonly details?: string
  readonly flags: FlagTable
  /** The status of the process. Rejects where a request fails. */
  execute(io: Io, argv: readonly string[]): Promise<number>
}

/** How many arguments there may be beside the flags, and whether they may be bytes that are no text. */
export interface RestRule {
  readonly least: number
  readonly most: number
  readonly areBytes?: true
}

export interface CommandSpec<Table extends FlagTable, Prepared> {
  readonly name: string
  readonly usage: string
  readonly summary: string
  /** More lines for `--help`. */
  readonly details?: string
  readonly flags: Table
  /** Of a command that asks no cluster: it takes the global flags, too, which scripts give to all commands alike. */
  readonly ignoresGlobals?: true
  readonly rest: RestRule
  /** Checks what was written, without touching anything. */
  prepare(args: Arguments<Table>, env: Environment): Parsed<Prepared>
  run(io: Io, prepared: Prepared): Promise<number>
}

export function defineCommand<Table extends FlagTable, Prepared>(
  spec: CommandSpec<Table, Prepared>,
): Command {
  return {
    ...spec,
    execute: async (io, argv) => {
      const args = parseArguments(
        spec.ignoresGlobals === true ? { ...IGNORED, ...spec.flags } : spec.flags,
        argv,
      )
      if (args.ok && args.value.help) {
        io.write(commandHelp(spec))
        return DONE
      }
      const prepared = args.ok ? checkAndPrepare(spec, args.value, io.env) : args
      return prepared.ok ? spec.run(io, prepared.value) : refuse(io, spec.name, prepared)
    },
  }
}

/** Without effect where no cluster is asked; `timeout` is etcdutl's, for the lock of a file. */
const IGNORED = { ...GLOBALS, timeout: duration('', 0) }

/** Says why a command cannot be run; the status for that. */
export function refuse(io: Io, name: string, { reason, status }: Rejected): number {
  io.say(`Error: kvorum ${name}: ${reason}.`)
  return status
}

function checkAndPrepare<Table extends FlagTable, Prepared>(
  spec: CommandSpec<Table, Prepared>,
  args: Arguments<Table>,
  env: Environment,
): Parsed<Prepared> {
  const { least, most } = spec.rest
  const usage = `usage: kvorum ${spec.name}${spec.usage === '' ? '' : ` ${spec.usage}`}`
  if (args.rest.length < least) return rejected(`an argument is missing; ${usage}`)
  if (args.rest.length > most) return rejected(`"${args.rest[most]}" is an unexpected argument; ${usage}`)
  const odd = spec.rest.areBytes === true ? undefined : args.rest.find(each => !isText(each))
  if (odd !== undefined) return rejected(`"${odd}" must be UTF-8`)
  return spec.prepare(args, env)
}

/** Flags whose variables count; of a command that has them all. */
const WITH_VARIABLES = [...Object.keys(GLOBALS), 'cluster']

/** A command that asks a cluster: it also takes the global flags. */
export function defineClientCommand<Table extends FlagTable, Prepared>(
  spec: Omit<CommandSpec<Table, Prepared>, 'run'> & {
    /** That it can print; all but a table where nothing is said. */
    readonly formats?: readonly Format[]
    run(io: Io, globals: GlobalValues, prepared: Prepared): Promise<number>
  },
): Command {
  // The command's own come first in its help.
  const flags = { ...spec.flags, ...GLOBALS, ...spec.flags }
  const formats = spec.formats ?? ['simple', 'json', 'fields', 'protobuf']
  return defineCommand({
    ...spec,
    flags,
    prepare: (written, env) => {
      const args = withVariables(flags, WITH_VARIABLES, written, env)
      if (!args.ok) return args
      const asked = args.value.flags as GlobalValues
      const format = asked['write-out']
      if (!formats.includes(format) && written.given.has('write-out'))
        return rejected(
          `${format} is not an output format of this command; use -w with one of ${formats.join(', ')}`,
          BAD_VALUE,
        )
      // A format that is set for all commands applies only to those that have it.
      const globals: GlobalValues = formats.includes(format) ? asked : { ...asked, 'write-out': 'simple' }
      const prepared = spec.prepare({ ...args.value, flags: globals } as unknown as Arguments<Table>, env)
      return prepared.ok ? accepted({ prepared: prepared.value, globals }) : prepared
    },
    run: async (io, { prepared, globals }) =>
      spec.run(io, await withPassword(io, await withDiscovery(io, globals)), prepared),
  })
}

const COLUMN = 34

/** A line of help for each flag. */
export const flagRows = (flags: FlagTable): string[] =>
  Object.entries(flags).map(([name, flag]) => {
    const left = `  --${name}${flag.argument === '' ? '' : ` <${flag.argument}>`}`
    const shown =
      flag.fallback === '' || typeof flag.fallback !== 'string' ? '' : ` (default ${flag.fallback})`
    return `${left.length < COLUMN ? left.padEnd(COLUMN) : `${left}\n${' '.repeat(COLUMN)}`}${flag.help}${shown}`
  })

export function commandHelp(spec: {
  readonly name: string
  readonly usage: string
  readonly summary: string
  readonly details?: string
  readonly flags: FlagTable
}): string {
  const details = spec.details === undefined ? [] : [spec.details, '']
  return [
    `Usage: kvorum ${spec.name} ${spec.usage}`.trimEnd(),
    '',
    spec.summary,
    '',
    ...details,
    ...flagRows(spec.flags),
    '',
  ].join('\n')
}

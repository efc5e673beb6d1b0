import { nearest } from '@kvorum/model'
import { isText, LOST } from './byteText.js'
import { FAILED } from './exitStatus.js'
import type { Flag, FlagTable, FlagValues } from './flag.js'
import { accepted, rejected, type Parsed } from './parsed.js'

/** What stood on a command line: flags by name, the rest in order. */
export interface Arguments<Table extends FlagTable> {
  readonly flags: FlagValues<Table>
  readonly rest: readonly string[]
  /** How many of them stood before `--`; null where there was none. */
  readonly beforeDashes: number | null
  /** Names of the flags that were written, to tell a value from a default. */
  readonly given: ReadonlySet<string>
  readonly help: boolean
}

const BYTES_LOST =
  'an argument is not UTF-8, and a wrapper program (such as npx) has changed it: ' +
  'write it with escapes and --escaped, such as \\xd6\\xd0, or pass the value on standard input'

/** One-letter names. */
const SHORT: Readonly<Record<string, string>> = {
  w: 'write-out',
  d: 'discovery-srv',
  h: 'help',
  i: 'interactive',
  l: 'listen',
}

export const shortName = (name: string): string => SHORT[name] ?? name

function unknownFlag(written: string, names: readonly string[]): string {
  const near = nearest(written.replace(/^--?/, ''), names)
  return `unknown flag ${written}${near === null ? '; see --help. To pass it as an argument, put -- before it' : `; the nearest one is --${near}`}`
}

/**
 * Flags as Go programs take them: one dash or two, `--name=value` or `--name value`, a switch alone or as
 * `--name=false`; flags and arguments in any order; `--` ends the flags. The last of one name wins.
 */
export function parseArguments<Table extends FlagTable>(
  table: Table,
  argv: readonly string[],
): Parsed<Arguments<Table>> {
  const values: Record<string, unknown> = {}
  for (const [name, flag] of Object.entries(table)) values[name] = flag.fallback
  const rest: string[] = []
  const given = new Set<string>()
  let beforeDashes: number | null = null
  if (argv.some(argument => argument.includes(LOST))) return rejected(BYTES_LOST)
  for (let at = 0; at < argv.length; at++) {
    const argument = argv[at]!
    if (argument === '--') {
      beforeDashes = rest.length
      rest.push(...argv.slice(at + 1))
      break
    }
    const match = /^--?([^-=][^=]*)(?:=([\s\S]*))?$/.exec(argument)
    if (match === null) {
      rest.push(argument)
      continue
    }
    const name = shortName(match[1]!)
    given.add(name)
    if (name === 'help') continue
    const flag: Flag<unknown> | undefined = Object.hasOwn(table, name) ? table[name] : undefined
    if (flag === undefined) return rejected(unknownFlag(argument.split('=')[0]!, Object.keys(table)), FAILED)
    const text = match[2] ?? (flag.kind === 'switch' ? 'true' : argv[++at])
    if (text === undefined) return rejected(`the flag --${name} needs a value`, FAILED)
    if (flag.isBytes !== true && !isText(text)) return rejected(`--${name} must be UTF-8`)
    const value = flag.parse(text)
    if (!value.ok) {
      // Reasons that the server's flags share name the text themselves.
      const instead = value.reason.includes(`"${text}"`) ? '' : `, not "${text}"`
      return rejected(`--${name} ${value.reason}${instead}`, value.status)
    }
    values[name] = value.value
  }
  return accepted({ flags: values as FlagValues<Table>, rest, beforeDashes, given, help: given.has('help') })
}

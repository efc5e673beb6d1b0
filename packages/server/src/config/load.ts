import { resolve } from 'node:path'
import { ETCD_API_VERSION, KVORUM_VERSION } from '@kvorum/model'
import { parseCommandLine } from './argv.js'
import type { ServerConfig } from './config.js'
import { readEnvironment, type Environment } from './environment.js'
import { decodeText } from './decode.js'
import { doubleSwitch } from './featureGates.js'
import { parseConfigFile } from './file.js'
import { accepted, rejected, type Flag, type Parsed } from './flag.js'
import { FLAG_NAMES, FLAGS, type FlagName, type FlagValues } from './flags.js'
import { helpText } from './help.js'
import type { RawSettings } from './settings.js'
import { validate } from './validate.js'

export interface ConfigSources {
  readonly argv: readonly string[]
  readonly environment: Environment
  /** Reads a file, as bytes or as the text that they are; may throw. */
  readonly readFile: (path: string) => string | Uint8Array
  /** Makes the paths of files and directories absolute, for a process whose working directory may change. */
  readonly relativeTo?: string
}

export type ConfigOutcome =
  | {
      readonly kind: 'run'
      readonly config: ServerConfig
      readonly warnings: readonly string[]
      /** The settings that come from a flag, a variable or the file, and not from the defaults. */
      readonly given: readonly FlagName[]
    }
  /** Print and exit with 0. */
  | { readonly kind: 'print'; readonly text: string }
  /** Print the sentence and exit with 2. */
  | { readonly kind: 'refuse'; readonly reason: string }

/** Flags over environment over defaults; or one file alone, as in etcd. */
export function loadConfig(sources: ConfigSources): ConfigOutcome {
  const line = parseCommandLine(sources.argv)
  if (!line.ok) return { kind: 'refuse', reason: line.reason }
  if (line.value.kind === 'help') return { kind: 'print', text: helpText() }
  if (line.value.kind === 'version')
    return { kind: 'print', text: `kvorum ${KVORUM_VERSION} (etcd API ${ETCD_API_VERSION})\n` }
  const flags = line.value.settings
  const environment = readEnvironment(sources.environment)
  if (!environment.ok) return { kind: 'refuse', reason: environment.reason }
  const warnings = [...environment.value.warnings]
  const settings = choose(flags, environment.value.settings, sources.readFile, warnings)
  if (!settings.ok) return { kind: 'refuse', reason: settings.reason }
  const values = parseValues(settings.value)
  for (const [name, text] of settings.value) {
    const { caveat }: Flag<unknown> = FLAGS[name]
    const told = caveat?.(text) ?? null
    if (told !== null) warnings.push(`--${name} ${told}.`)
  }
  const config = values.ok ? validate(withAbsolutePaths(values.value, sources.relativeTo)) : values
  const given = [...settings.value.keys()]
  return config.ok
    ? { kind: 'run', config: config.value, warnings: [...warnings, ...doubtsAbout(config.value)], given }
    : { kind: 'refuse', reason: config.reason }
}

function choose(
  flags: RawSettings,
  environment: RawSettings,
  readFile: ConfigSources['readFile'],
  warnings: string[],
): Parsed<RawSettings> {
  const path = flags.get('config-file') ?? environment.get('config-file') ?? ''
  if (path === '') {
    for (const name of FLAG_NAMES)
      if (flags.has(name) && environment.has(name))
        warnings.push(`The environment variable for --${name} is ignored, because the flag is set.`)
    return accepted(new Map([...environment, ...flags]))
  }
  const ignored = FLAG_NAMES.filter(
    name => name !== 'config-file' && (flags.has(name) || environment.has(name)),
  )
  if (ignored.length > 0)
    warnings.push(
      `--config-file is set, so these settings are ignored: ${ignored.map(name => `--${name}`).join(', ')}.`,
    )
  const file = readSettings(path, readFile)
  if (!file.ok) return file
  warnings.push(...file.value.warnings)
  return accepted(file.value.settings)
}

function readSettings(path: string, readFile: ConfigSources['readFile']): ReturnType<typeof parseConfigFile> {
  let content: string | Uint8Array
  try {
    content = readFile(path)
  } catch (error) {
    return rejected(
      `The configuration file ${path} cannot be read (${(error as NodeJS.ErrnoException).code}).`,
    )
  }
  const source = decodeText(content)
  const settings = source.ok ? parseConfigFile(source.value) : source
  return settings.ok ? settings : rejected(`The configuration file ${path} ${settings.reason}`)
}

function parseValues(settings: RawSettings): Parsed<FlagValues> {
  const doubled = doubleSwitch(settings)
  if (doubled !== null) return rejected(doubled)
  const values: Partial<Record<FlagName, unknown>> = {}
  for (const name of FLAG_NAMES) {
    const flag: Flag<unknown> = FLAGS[name]
    const value = flag.parse(settings.get(name) ?? flag.fallback)
    if (!value.ok) return rejected(`--${name} ${value.reason}.`)
    values[name] = value.value
  }
  return accepted(values as FlagValues)
}

function withAbsolutePaths(values: FlagValues, base: string | undefined): FlagValues {
  if (base === undefined) return values
  const absolute = (path: string): string => (path === '' ? '' : resolve(base, path))
  const changed: Record<FlagName, unknown> = { ...values }
  for (const name of FLAG_NAMES) {
    const { argument } = FLAGS[name]
    if (argument === 'file' || argument === 'dir') changed[name] = absolute(values[name] as string)
    if (argument === 'dirs') changed[name] = (values[name] as readonly string[]).map(absolute)
  }
  return changed as FlagValues
}

/** What is right, and hardly meant. */
function doubtsAbout({ replicas }: ServerConfig): string[] {
  return replicas % 2 === 0 && replicas > 0
    ? [`--replicas=${replicas}: an even number survives no more failures than ${replicas - 1}.`]
    : []
}

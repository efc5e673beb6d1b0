import { isScalar, parseDocument, type Document } from 'yaml'
import { accepted, rejected, type Parsed } from './flag.js'
import { FLAGS, type FlagName } from './flags.js'
import { flagNamed, KNOWN_NAMES } from './names.js'
import { suggestion } from '@kvorum/model'
import { GivenSettings, type RawSettings } from './settings.js'

interface FileSettings {
  readonly settings: RawSettings
  readonly warnings: readonly string[]
}

/**
 * The settings of a YAML file as etcd reads it: a mapping from flag names, in any letter case, to scalars or lists of
 * scalars, and sections whose keys are short for flag names. Where a key comes twice, the last one counts; one without a
 * value is not given. A key that is not known is refused: a misspelt data-dir would begin an empty store.
 */
export function parseConfigFile(source: string): Parsed<FileSettings> {
  const repeated = new Set<string>()
  // Scalars stay as they are written; what "on", "007" or "5" means is for the flag to say.
  const document = parseDocument(source, {
    schema: 'failsafe',
    customTags: ['null', 'merge'],
    uniqueKeys: (one, other) => {
      if (isScalar(one) && isScalar(other) && one.value === other.value) repeated.add(String(one.value))
      return false
    },
  })
  const problem = document.errors[0]
  if (problem !== undefined) return rejected(`is not valid YAML: ${firstLine(problem.message)}`)
  const content = contentOf(document)
  if (!content.ok) return content
  const settings = readMapping(content.value)
  return settings.ok
    ? accepted({ ...settings.value, warnings: [...[...repeated].map(twice), ...settings.value.warnings] })
    : settings
}

function contentOf(document: Document): Parsed<object> {
  try {
    const content = (document.toJS() as unknown) ?? {}
    return typeof content === 'object' && !Array.isArray(content)
      ? accepted(content)
      : rejected('must contain names and values of settings, such as "name: node-1".')
  } catch (error) {
    return rejected(`is not valid YAML: ${(error as Error).message}.`)
  }
}

const twice = (key: string): string =>
  `The configuration file contains "${key}" more than once; the last value is used.`

function readMapping(content: object): Parsed<FileSettings> {
  const given = new GivenSettings()
  const warnings: string[] = []
  for (const { key, flag, value } of entriesOf(content, TOP)) {
    if (flag === null) return rejected(unknownKey(key))
    if (flag === 'ignored') continue
    const written = scalarText(value)
    if (written === null) return rejected(`has no valid value for "${key}".`)
    if (written === '') continue
    // A plain 0 needs no unit, and some flags give it a meaning of its own.
    const isTime = FLAGS[flag].kind === 'duration' && /^[0-9]+$/.test(written) && written !== '0'
    if (isTime && Number(written) > 0 && Number(written) < NANOSECONDS_MIN)
      warnings.push(
        `"${key}: ${written}" is a time in nanoseconds, as in etcd; for seconds write ${written}s.`,
      )
    const problem = given.add(flag, `"${key}"`, isTime ? `${written}ns` : written)
    if (problem !== null) return rejected(`cannot be used: ${problem}`)
  }
  if (given.texts.size === 0) warnings.push('The configuration file is empty: the defaults are used.')
  return accepted({ settings: given.texts, warnings })
}

/** Nobody means less than a thousandth of a second. */
const NANOSECONDS_MIN = 1_000_000

/** As in other YAML files, a place for what is written once and used several times. */
const EXTENSION = /^x-/

/** A mapping whose keys are flag names without a beginning that goes without saying. */
interface Section {
  /** The beginnings, in the order in which they are tried. */
  readonly prefixes: readonly string[]
  readonly sections: Readonly<Record<string, Section>>
  /** Keys that etcd has and that mean nothing here. */
  readonly ignored: readonly string[]
  /** Keys that no beginning makes a flag's name. */
  readonly renamed: Readonly<Record<string, FlagName>>
}

const section = (prefixes: readonly string[], more: Partial<Omit<Section, 'prefixes'>> = {}): Section => ({
  prefixes,
  sections: {},
  ignored: [],
  renamed: {},
  ...more,
})

const DISCOVERY_SECTIONS = {
  secure: section(['discovery-']),
  auth: section([], { renamed: { username: 'discovery-user', password: 'discovery-password' } }),
}

const TOP: Section = section([''], {
  ignored: ['grpc-additional-server-options'],
  sections: {
    'client-transport-security': section(['', 'client-', 'client-cert-'], {
      ignored: ['skip-client-san-verification'],
    }),
    'peer-transport-security': section(['peer-', 'peer-cert-']),
    'socket-options': section(['socket-']),
    'discovery-config': section(['discovery-'], {
      sections: { ...DISCOVERY_SECTIONS, client: section(['discovery-'], { sections: DISCOVERY_SECTIONS }) },
    }),
  },
})

interface Entry {
  /** As the author knows it. */
  readonly key: string
  readonly flag: FlagName | 'ignored' | null
  readonly value: unknown
}

function entriesOf(content: object, { prefixes, sections, ignored, renamed }: Section, path = ''): Entry[] {
  return Object.entries(content).flatMap(([written, value]: [string, unknown]): Entry[] => {
    const key = path + written
    const name = written.trim().toLowerCase()
    const inner = sections[name]
    if (inner !== undefined && (value === null || value === '')) return []
    if (inner !== undefined && typeof value === 'object' && !Array.isArray(value))
      return entriesOf(value!, inner, `${key}.`)
    if (ignored.includes(name) || EXTENSION.test(name)) return [{ key, flag: 'ignored', value }]
    const flags = [renamed[name] ?? null, ...prefixes.map(prefix => flagNamed(prefix + name))]
    return [{ key, flag: flags.find(flag => flag !== null && flag !== 'config-file') ?? null, value }]
  })
}

function unknownKey(key: string): string {
  const sections = Object.keys(TOP.sections)
  return `has the unknown setting "${key}".${suggestion(key, [...KNOWN_NAMES, ...sections], name => `"${name}"`)}`
}

function scalarText(value: unknown): string | null {
  if (Array.isArray(value)) {
    const items = value.map(scalarText)
    return items.includes(null) ? null : items.join(',')
  }
  if (value === null) return ''
  return typeof value === 'string' ? value : null
}

const firstLine = (message: string): string => message.split('\n', 1)[0]!.replace(/:$/, '.')

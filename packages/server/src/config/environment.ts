import { bare } from './bare.js'
import { accepted, rejected, type Parsed } from './flag.js'
import { FLAG_NAMES } from './flags.js'
import { KNOWN_NAMES, namesOf, variableOf } from './names.js'
import { suggestion } from '@kvorum/model'
import { GivenSettings, type RawSettings } from './settings.js'

export type Environment = Readonly<Record<string, string | undefined>>

const PREFIXES = ['KVORUM', 'ETCD'] as const

/** Settings from KVORUM_* and ETCD_* variables, with a warning for each that means nothing. An empty one is not set. */
export function readEnvironment(
  environment: Environment,
): Parsed<{ readonly settings: RawSettings; readonly warnings: readonly string[] }> {
  const given = new GivenSettings()
  const warnings: string[] = []
  for (const flag of FLAG_NAMES) {
    const [own = [], etcds = []] = PREFIXES.map(prefix =>
      namesOf(flag)
        .map(name => variableOf(prefix, name))
        .filter(variable => bare(environment[variable] ?? '') !== ''),
    )
    for (const variable of own.length > 0 ? own : etcds) {
      const problem = given.add(flag, variable, environment[variable]!)
      if (problem !== null) return rejected(problem)
    }
    if (own.length > 0)
      for (const variable of etcds) warnings.push(`${variable} is ignored because ${own[0]} is set.`)
  }
  return accepted({ settings: given.texts, warnings: [...warnings, ...unknownVariables(environment)] })
}

/** The variables of the flags, and the one that lets etcd run on an unsupported processor. */
const VARIABLES = [
  'ETCD_UNSUPPORTED_ARCH',
  ...PREFIXES.flatMap(prefix => KNOWN_NAMES.map(name => variableOf(prefix, name))),
]

/** Operators keep these set for the other commands. Those for TLS are not listed: they may be a mistake for the server's. */
const OF_THE_COMMAND = ['KVORUM_ENDPOINTS', 'KVORUM_USER', 'KVORUM_PASSWORD']

function unknownVariables(environment: Environment): string[] {
  const known = new Set([...VARIABLES, ...OF_THE_COMMAND])
  return Object.keys(environment)
    .filter(variable => /^(KVORUM|ETCD)_/.test(variable) && !known.has(variable))
    .sort()
    .map(
      variable =>
        `The environment variable ${variable} is unknown and has no effect.${suggestedVariable(variable)}`,
    )
}

function suggestedVariable(variable: string): string {
  const [prefix, ...words] = variable.split('_')
  return suggestion(words.join('-'), KNOWN_NAMES, name => variableOf(prefix as 'KVORUM' | 'ETCD', name))
}

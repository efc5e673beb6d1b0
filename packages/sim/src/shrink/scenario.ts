import type { PlanOptions, Strike } from '../plan/plan.js'
import { PROFILES } from '../plan/profileNames.js'
import { SIMPLIFICATIONS } from '../plan/simplifications.js'
import { DRAWS } from '../plan/swarm.js'

/** The run of a seed with parts of it left out. */
export interface Scenario extends Required<PlanOptions> {
  readonly seed: number
  /** For the reader; a replay does not use it. */
  readonly failure: string
}

/** JSON, with a line for each fault. */
export function formatScenario({ faults, ...rest }: Scenario): string {
  const fields = Object.entries(rest).map(([name, value]) => `  "${name}": ${JSON.stringify(value)},\n`)
  const strikes = faults.map(strike => `\n    ${JSON.stringify(strike)}`)
  return `{\n${fields.join('')}  "faults": [${strikes.join(',')}\n  ]\n}\n`
}

type Check = (value: unknown) => boolean

const isText: Check = value => typeof value === 'string'
const isCount: Check = value => Number.isSafeInteger(value) && (value as number) >= 0
const oneOf =
  (known: readonly unknown[]): Check =>
  value =>
    known.includes(value)
const listOf =
  (isItem: Check): Check =>
  value =>
    Array.isArray(value) && value.every(isItem)

const invalidField = (checks: Readonly<Record<string, Check>>, value: unknown): string | undefined =>
  Object.keys(checks).find(name => !checks[name]!((value as Record<string, unknown> | null)?.[name]))

const STRIKE: Record<keyof Strike, Check> = {
  at: isCount,
  kind: isText,
  effects: listOf(isText),
  random: value => listOf(Number.isInteger)(value) && (value as unknown[]).length === 4,
}

const SCENARIO: Record<keyof Scenario, Check> = {
  seed: isCount,
  profile: oneOf(PROFILES),
  draw: oneOf(DRAWS),
  virtualSeconds: value => Number.isFinite(value) && (value as number) >= 0,
  simplified: listOf(oneOf(SIMPLIFICATIONS)),
  faults: listOf(value => invalidField(STRIKE, value) === undefined),
  failure: isText,
}

/** Throws an error that says what is wrong with the text. */
export function parseScenario(text: string): Scenario {
  const value: unknown = JSON.parse(text)
  const field = invalidField(SCENARIO, value)
  if (field !== undefined) throw new Error(`the field "${field}" is missing or invalid`)
  return value as Scenario
}

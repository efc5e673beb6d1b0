import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { SCENARIOS } from './scenarios.js'

const NAMES = [...Object.keys(SCENARIOS), 'no-sync']

export const USAGE = `Usage: npm run test:faults -- [--only SCENARIO]... [--seed N] [--seconds N]

  --only     Run only this scenario: ${NAMES.join(', ')}.
  --seed     Decides the order, targets and lengths of the faults. Default: random.
  --seconds  Repeat the faults of each scenario for at least this long. Default: one pass.`

export interface Options {
  readonly help: boolean
  readonly names: readonly string[]
  readonly seed: number
  readonly seconds: number
}

export function parseOptions(args: string[]): Options {
  const { values } = parseArgs({
    args,
    options: {
      help: { type: 'boolean', default: false },
      only: { type: 'string', multiple: true, default: NAMES },
      seed: { type: 'string', default: String(randomInt(1_000_000)) },
      seconds: { type: 'string', default: '0' },
    },
  })
  const unknown = values.only.find(name => !NAMES.includes(name))
  if (unknown !== undefined)
    throw new Error(`There is no scenario "${unknown}". Choose from: ${NAMES.join(', ')}.`)
  return {
    help: values.help,
    names: values.only,
    seed: wholeNumber('--seed', values.seed),
    seconds: wholeNumber('--seconds', values.seconds),
  }
}

function wholeNumber(flag: string, text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new Error(`${flag} must be a whole number, not "${text}".`)
  return Number(text)
}

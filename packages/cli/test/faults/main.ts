import { Random } from '@kvorum/sim'
import { catchServerWithoutSync } from './noSync.js'
import { parseOptions, USAGE, type Options } from './options.js'
import { requireTools } from './rig/tools.js'
import { runScenario, type Outcome } from './runScenario.js'
import { SCENARIOS } from './scenarios.js'
import { rowOf, tableOf, type Row } from './table.js'

/** On top of --seconds. Every wait has its own, shorter limit. */
const SCENARIO_MS = 900_000

async function runSuite({ names, seed, seconds }: Options): Promise<void> {
  requireTools()
  const { default: root } = await import('tap')
  const ms = seconds * 1_000
  const rows: Row[] = []
  root.setTimeout(names.length * (ms + SCENARIO_MS))
  root.comment(`Seed ${seed}`)
  for (const name of names) {
    const scenario = SCENARIOS[name]
    const random = new Random(seed).stream(name)
    let outcome: Outcome | null = null
    const results = await root.test(name, { timeout: ms + SCENARIO_MS }, async t => {
      if (scenario === undefined) await catchServerWithoutSync(t, random)
      else outcome = await runScenario(t, scenario, random, ms)
    })
    const passed = results?.ok === true
    if (scenario !== undefined) rows.push(rowOf(name, outcome, passed))
    if (!passed)
      root.comment(`To repeat: npm run test:faults -- --only ${name} --seed ${seed} --seconds ${seconds}`)
  }
  if (rows.length > 0) root.comment(['Operations checked:', ...tableOf(rows)].join('\n'))
}

try {
  const options = parseOptions(process.argv.slice(2))
  if (options.help) console.log(USAGE)
  else await runSuite(options)
} catch (error) {
  console.error(error instanceof Error ? error.message : error)
  process.exitCode = 2
}

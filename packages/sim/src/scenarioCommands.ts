import { readFileSync, writeFileSync } from 'node:fs'
import { SECOND } from './determinism/schedule.js'
import { planRun, type PlanOptions } from './plan/plan.js'
import { runSeed, type SeedReport } from './runSeed.js'
import { formatScenario, parseScenario, type Scenario } from './shrink/scenario.js'
import { shrink } from './shrink/shrink.js'

/** The command line asks for something that cannot be done. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

const run = (scenario: Scenario): SeedReport => runSeed(scenario.seed, scenario)

function withFile<Value>(verb: string, file: string, act: () => Value): Value {
  try {
    return act()
  } catch (error) {
    throw new UsageError(`cannot ${verb} the scenario ${file}: ${(error as Error).message}`)
  }
}

export const replayFile = (file: string): SeedReport =>
  run(withFile('read', file, () => parseScenario(readFileSync(file, 'utf8'))))

/** The file always has the smallest scenario so far, so the search can be interrupted. */
export function shrinkToFile(
  seed: number,
  options: PlanOptions & Pick<Scenario, 'profile' | 'draw'>,
  file: string,
): void {
  const { failure, strikes } = runSeed(seed, options)
  if (failure === null) throw new UsageError(`seed ${seed} passes, so there is nothing to shrink`)
  const virtualSeconds = planRun(seed, options).safetyTime / SECOND
  const whole: Scenario = { seed, ...options, virtualSeconds, simplified: [], failure, faults: strikes }
  save(whole, file, 'wx')
  const smallest = shrink(whole, { run, improved: scenario => save(scenario, file, 'w') })
  console.log(`The smallest scenario is in ${file}. It fails with ${smallest.failure}`)
  console.log(`  again: npm run sim -- --replay ${file} --verbose`)
}

function save(scenario: Scenario, file: string, flag: 'w' | 'wx'): void {
  withFile('write', file, () => writeFileSync(file, formatScenario(scenario), { flag }))
  const { virtualSeconds, faults, simplified } = scenario
  console.log(`seconds: ${virtualSeconds}, faults: ${faults.length}, simplifications: ${simplified.length}`)
}

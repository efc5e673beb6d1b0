import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import type { BuiltCopy } from './builtCopy.js'
import type { Mutant } from './mutant.js'

/** Whether the mutant has a test that fails with it, and passes without it. */
export function isKilledByTest(copy: BuiltCopy, mutant: Mutant): boolean {
  const { test } = mutant
  if (test === undefined) return false
  const passes = (): boolean =>
    spawnSync(process.execPath, [join(copy.directory, 'packages', test)], { stdio: 'ignore' }).status === 0
  return !copy.with(mutant, passes) && passes()
}

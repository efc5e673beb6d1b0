import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { BuiltCopy } from '#src/mutants/builtCopy.js'
import { MUTANTS } from '#src/mutants/mutantList.js'
import { parseScenario } from '#src/shrink/scenario.js'

const copy = new BuiltCopy()
t.teardown(() => copy.remove())
t.setTimeout(600_000)

const sim = (...args: string[]): SpawnSyncReturns<string> =>
  spawnSync(process.execPath, [copy.simulator, ...args], {
    encoding: 'utf8',
    env: { ...process.env, NODE_OPTIONS: '' },
  })

t.test('a false election after a stall shrinks to a single pause, which can be replayed', async t => {
  const mutant = MUTANTS.find(({ id }) => id === 'M43')!
  const file = join(copy.directory, 'scenario.json')
  const shrunk = copy.with(mutant, () =>
    sim('--seed', '6', '--profile', mutant.profile, '--virtual-seconds', '4', '--shrink', file),
  )
  t.equal(shrunk.status, 0, shrunk.stderr)
  const { faults, failure } = parseScenario(readFileSync(file, 'utf8'))
  t.strictSame(
    faults.map(({ kind }) => kind),
    ['pause'],
  )
  t.match(failure, /^I57: /)
  t.match(
    copy.with(mutant, () => sim('--replay', file)),
    { status: 1, stdout: failure },
  )
  t.equal(sim('--replay', file).status, 0, 'without the bug it passes')
})

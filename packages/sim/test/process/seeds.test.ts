import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { PROFILES } from '@kvorum/sim'

/**
 * Whole clusters from seeds, as `npm run sim` runs them: in processes of their own, so that neither coverage nor
 * the test runner slows them down or changes them.
 */
const MAIN = fileURLToPath(new URL('../../main.js', import.meta.url))

function sim(...args: string[]): { status: number | null; lines: string[] } {
  const { status, stdout } = spawnSync(
    '/usr/bin/env',
    ['-u', 'NODE_OPTIONS', process.execPath, MAIN, ...args],
    {
      encoding: 'utf8',
    },
  )
  return { status, lines: stdout.trimEnd().split('\n') }
}

t.setTimeout(1_200_000)

// cluster.test.ts runs swarm, bitRot and rowRot, and `sim --kept` many more with shards.
t.test('seeds of the other profiles', async t => {
  // Few processes, as each spends longer on compiling the code than on a seed.
  const runs = [
    [2, 'elections,powerLoss,fullDisks,partitions,members,upkeep'],
    [
      1,
      'shards,moves,sessions,shardClocks,shardUpgrades,shardDisks,overload,merges,pairs,expiries,faultless,rollingRestarts',
    ],
  ] as const
  for (const [seeds, profiles] of runs) {
    const { status, lines } = sim('--profile', profiles, '--seeds', String(seeds), '--from', '1')
    const all = seeds * profiles.split(',').length
    t.equal(status, 0, lines.join('\n'))
    t.match(lines.at(-1), new RegExp(`^sim: ${all} seeds, ${all} passed, 0 failed, .*trace [0-9a-f]{16}$`))
  }
})

t.test('a seed run twice, in two processes, leaves the same trace', async t => {
  const options = ['--profile', 'shards', '--seed', '500', '--virtual-seconds', '5']
  const [first, second] = [sim(...options), sim(...options)]
  t.equal(first.status, 0, first.lines.join('\n'))
  t.equal(second.lines.at(-1), first.lines.at(-1))
})

t.test('another seed leaves another trace, and misuse has status 2', async t => {
  const trace = (seed: string): string | undefined =>
    sim('--seed', seed, '--virtual-seconds', '1').lines.at(-1)?.split(' ').at(-1)
  t.not(trace('501'), trace('502'))
  t.equal(sim('--seed', 'x').status, 2)
})

t.test('the profiles are listed, and an unknown one is refused', async t => {
  const { status, lines } = sim('--profiles')
  t.equal(status, 0)
  t.same(
    lines.map(line => /^(\w+) +[A-Z]/.exec(line)?.[1]),
    PROFILES,
  )
  t.same(sim('--profile', 'shards,toString'), { status: 2, lines: [''] })
})

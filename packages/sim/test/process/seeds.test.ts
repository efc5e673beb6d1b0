import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'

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
  const runs = [
    ['elections', 2],
    ['powerLoss', 2],
    ['fullDisks', 2],
    ['partitions', 2],
    ['members', 2],
    ['upkeep', 2],
    ['shards', 1],
    ['moves', 1],
    ['sessions', 1],
    ['shardClocks', 1],
    ['shardUpgrades', 1],
    ['shardDisks', 1],
    ['overload', 1],
    ['merges', 1],
    ['pairs', 1],
    ['expiries', 1],
  ] as const
  for (const [profile, seeds] of runs) {
    const { status, lines } = sim('--profile', profile, '--seeds', String(seeds), '--from', '1')
    t.equal(status, 0, `${profile}: ${lines.join('\n')}`)
    t.match(
      lines.at(-1),
      new RegExp(`^sim: ${seeds} seeds, ${seeds} passed, 0 failed, .*trace [0-9a-f]{16}$`),
    )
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

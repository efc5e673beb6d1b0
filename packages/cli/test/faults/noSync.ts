import type { Random } from '@kvorum/sim'
import type { Test } from 'tap'
import { holds } from '../process/until.js'
import { losePower } from './faults.js'
import { Rig } from './rig/rig.js'
import { preload } from './rig/tools.js'
import { demandVerdict } from './workloads/demands.js'
import { startSet } from './workloads/set.js'

const WRITES = 40

/** Tests the suite itself: after a power loss it must pass a server that syncs, and catch the same server without syncs. */
export async function catchServerWithoutSync(t: Test, random: Random): Promise<void> {
  t.strictSame(await problemsAfterPowerLoss(t, random, {}), [], 'a server that syncs loses nothing')
  const problems = await problemsAfterPowerLoss(t, random, preload('eatmydata'))
  t.match(problems[0], /element \d+ is lost/, 'a server that does not sync is caught')
}

async function problemsAfterPowerLoss(
  t: Test,
  random: Random,
  env: NodeJS.ProcessEnv,
): Promise<readonly string[]> {
  // The first start syncs in both cases, so the data directory itself survives.
  const rig = await Rig.start(t, { nodes: 1 })
  const node = rig.cluster.nodes[0]!
  await node.stop('SIGTERM')
  node.start({ env })
  await node.healthy()
  const set = await startSet(rig.cluster, random)
  try {
    await holds(`${WRITES} writes`, () => set.progress() >= WRITES)
    const fault = await losePower(rig, node, random)
    t.comment(`${node.plan.name} ${fault.evidence}`)
    await fault.heal()
    await node.healthy()
    return (await demandVerdict(set)).problems
  } finally {
    await set.close()
  }
}

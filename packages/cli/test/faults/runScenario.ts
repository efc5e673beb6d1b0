import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { KvorumClient } from '@kvorum/client'
import type { Random } from '@kvorum/sim'
import type { Test } from 'tap'
import { DEADLINE_MS, until } from '../process/until.js'
import { Nemesis } from './nemesis.js'
import { Rig } from './rig/rig.js'
import type { Scenario } from './scenarios.js'
import { WORKLOADS } from './workloads/all.js'
import { demandEnough, demandProgress, demandVerdict, type Workloads } from './workloads/demands.js'
import { failedCall } from './workloads/workers.js'
import type { Findings, Workload } from './workloads/workload.js'

const PROBLEMS_SHOWN = 5

export interface Outcome {
  readonly faults: number
  readonly findings: ReadonlyMap<string, Findings>
}

/** Runs all workloads on a new cluster under the faults of one scenario. Null if it did not get as far as the checks. */
export async function runScenario(
  t: Test,
  scenario: Scenario,
  random: Random,
  ms: number,
): Promise<Outcome | null> {
  const rig = await Rig.start(t, scenario)
  const workloads = new Map<string, Workload>()
  const nemesis = new Nemesis(rig, workloads, random.stream('faults'), line =>
    t.comment(`${new Date().toISOString()} ${line}`),
  )
  let outcome: Outcome | null = null
  try {
    for (const [name, start] of Object.entries(WORKLOADS))
      workloads.set(name, await start(rig.cluster, random.stream(name)))
    await demandProgress(workloads, 'before the first fault')
    // The histories of a run that got stuck are checked all the same.
    await scenario
      .schedule(nemesis, ms)
      .then(() => demandEnough(workloads))
      .catch((error: unknown) => t.error(error))
    outcome = { faults: nemesis.faults, findings: await judge(t, workloads) }
    t.equal(new Set(await hashes(rig.cluster.endpoints)).size, 1, 'all members have the same data')
  } catch (error) {
    t.error(error)
  }
  t.strictSame(
    rig.everyNode.flatMap(node => node.surprises),
    [],
    'no member exited unexpectedly',
  )
  if (!t.passing()) t.comment(`Logs and histories are in ${save(rig, outcome)}`)
  await Promise.all([...workloads.values()].map(workload => workload.close()))
  return outcome
}

async function judge(t: Test, workloads: Workloads): Promise<Map<string, Findings>> {
  const findings = await Promise.all(
    [...workloads].map(async ([name, workload]) => [name, await demandVerdict(workload)] as const),
  )
  for (const [name, { problems }] of findings) t.strictSame(problems.slice(0, PROBLEMS_SHOWN), [], name)
  return new Map(findings)
}

async function hashes(endpoints: readonly string[]): Promise<number[]> {
  const db = new KvorumClient({ endpoints, timeoutMs: DEADLINE_MS })
  try {
    const { revision } = await db.put('end', '')
    const answers = endpoints.map(endpoint =>
      until(`the hash of ${endpoint}`, () => db.hashKv(endpoint, { revision }).catch(failedCall)),
    )
    return (await Promise.all(answers)).map(({ hash }) => hash)
  } finally {
    await db.close()
  }
}

/** Real processes do not repeat a run exactly, so the evidence of a failure is kept. */
function save(rig: Rig, outcome: Outcome | null): string {
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-faults-'))
  for (const { plan, log } of rig.everyNode) writeFileSync(join(directory, `${plan.name}.log`), log)
  for (const [name, findings] of outcome?.findings ?? [])
    if (findings.problems.length > 0)
      writeFileSync(join(directory, `${name}.json`), JSON.stringify(findings, readable))
  return directory
}

function readable(_: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString()
  return typeof value === 'bigint' ? String(value) : value
}

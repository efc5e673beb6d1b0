import { DEADLINE_MS, pause } from '../../process/until.js'
import type { Findings, Workload } from './workload.js'

/** Of each workload, during a fault and again after it. */
const WRITES_MIN = 3
/** Of each workload, in a whole scenario. */
const CHECKED_MIN = 30
const CHECK_MS = 2 * DEADLINE_MS
const LOOK_MS = 20

export type Workloads = ReadonlyMap<string, Workload>

/** Waits until every workload has had more writes acknowledged. */
export async function demandProgress(
  workloads: Workloads,
  when: string,
  limitMs = DEADLINE_MS,
): Promise<void> {
  const deadline = performance.now() + limitMs
  let behind = [...workloads].map(([name, workload]) => ({
    name,
    workload,
    goal: workload.progress() + WRITES_MIN,
  }))
  while (behind.length > 0) {
    if (performance.now() > deadline)
      throw new Error(`too little progress ${when}: ${behind.map(({ name }) => name).join(', ')}`)
    await pause(LOOK_MS)
    behind = behind.filter(({ workload, goal }) => workload.progress() < goal)
  }
}

/** Lets slow workloads reach the minimum for a scenario, so that it does not depend on the speed of the machine. */
export async function demandEnough(workloads: Workloads): Promise<void> {
  while ([...workloads.values()].some(workload => workload.progress() < CHECKED_MIN))
    await demandProgress(workloads, 'after the last fault')
}

/** The findings of a workload. It is a problem, too, if the check fails, takes too long or had too little to look at. */
export async function demandVerdict(workload: Workload, limitMs = CHECK_MS): Promise<Findings> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`timed out after ${limitMs} ms`)), limitMs)
  })
  try {
    const findings = await Promise.race([workload.check(), late])
    if (findings.checked >= CHECKED_MIN) return findings
    const tooFew = `only ${findings.checked} operations were checked; ${CHECKED_MIN} are needed`
    return { ...findings, problems: [...findings.problems, tooFew] }
  } catch (error) {
    return { checked: 0, problems: [`the check did not finish: ${String(error)}`], history: null }
  } finally {
    clearTimeout(timer)
  }
}

import { setTimeout as sleep } from 'node:timers/promises'
import { cpuSeconds } from './processes.js'

const SAMPLE_MS = 200
const SAMPLES_MAX = 15
/** Share of one core. Heartbeats alone stay below it. */
const QUIET = 0.25

/**
 * Waits until the servers have finished what the last load left behind, such as merging tables or collecting garbage.
 * That work would otherwise slow down the system that is measured next. Gives up after three seconds.
 */
export async function settle(pids: readonly number[]): Promise<void> {
  const used = (): number => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0)
  for (let sample = 0; sample < SAMPLES_MAX; sample++) {
    const before = used()
    await sleep(SAMPLE_MS)
    if (used() - before <= (QUIET * SAMPLE_MS) / 1_000) return
  }
}

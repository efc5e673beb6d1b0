import { renameSync, rmSync, writeFileSync } from 'node:fs'
import type { ServerProcess } from '../../process/serverProcess.js'
import { holds } from '../../process/until.js'
import { preload } from './tools.js'

/** The Date header has whole seconds, and is cached for one. */
const TOLERANCE_MS = 3_000

const fileOf = ({ plan }: ServerProcess): string => `${plan.logFile}.clock`

/** The environment in which `setClock` works. As on a real machine, setting the time leaves the monotonic clock alone. */
export const settableClock = (node: ServerProcess): NodeJS.ProcessEnv => ({
  ...preload('faketime'),
  FAKETIME_TIMESTAMP_FILE: fileOf(node),
  FAKETIME_CACHE_DURATION: '1',
  FAKETIME_DONT_FAKE_MONOTONIC: '1',
  FAKETIME_FORCE_MONOTONIC_FIX: '0',
})

/** libfaketime needs these files only for child processes, and would leave them behind when the member is killed. */
function removeSharedMemory({ pid }: ServerProcess): void {
  for (const name of ['faketime_shm', 'sem.faketime_sem']) rmSync(`/dev/shm/${name}_${pid}`, { force: true })
}

/** Sets the member's clock this far from the real time, and waits until its answers show that. */
export async function setClock(node: ServerProcess, seconds: number): Promise<void> {
  removeSharedMemory(node)
  const file = fileOf(node)
  writeFileSync(`${file}.new`, `${seconds < 0 ? '' : '+'}${seconds}\n`)
  renameSync(`${file}.new`, file)
  await holds(`the clock of ${node.plan.name} to be off by ${seconds} s`, async () => {
    const response = await fetch(`${node.plan.clientUrl}/version`)
    await response.text()
    const offset = Date.parse(response.headers.get('date') ?? '') - Date.now()
    return Math.abs(offset - seconds * 1_000) < TOLERANCE_MS
  })
}

import { readFileSync } from 'node:fs'

/** Linux only: what the kernel says about a process. */

/** USER_HZ, a constant of the kernel's interface on every architecture that Node runs on. */
const TICKS_PER_SECOND = 100

/** User and system time of all threads, in seconds. */
export const cpuSeconds = (pid: number): number => cpuSecondsIn(readFileSync(`/proc/${pid}/stat`, 'latin1'))

/** The same of the thread that runs the event loop. */
export const mainThreadSeconds = (pid: number): number =>
  cpuSecondsIn(readFileSync(`/proc/${pid}/task/${pid}/stat`, 'latin1'))

/** Of the text of /proc/PID/stat. */
export function cpuSecondsIn(stat: string): number {
  // The command in parentheses may hold anything; the fields are counted from behind it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND
}

/** Resident set in bytes; 0 for a process that has ended. */
export const residentBytes = (pid: number): number => residentPart(pid, 'VmRSS')

/** All of it, or without the pages of files, which the kernel can take back. */
type Part = 'VmRSS' | 'RssAnon'

function residentPart(pid: number, part: Part): number {
  try {
    return residentBytesIn(readFileSync(`/proc/${pid}/status`, 'latin1'), part)
  } catch {
    return 0
  }
}

/** Of the text of /proc/PID/status, which lacks the line once the process has ended. */
export const residentBytesIn = (status: string, part: Part = 'VmRSS'): number =>
  Number(new RegExp(`^${part}:\\s+(\\d+) kB$`, 'm').exec(status)?.[1] ?? 0) * 1024

/** Remembers the largest resident set of any of the processes, looking ten times a second. */
export class ResidentPeak {
  #peak = 0
  readonly #timer: NodeJS.Timeout
  readonly #pids: () => readonly number[]
  readonly #part: Part

  constructor(pids: () => readonly number[], part: Part = 'VmRSS') {
    this.#part = part
    this.#pids = pids
    this.#timer = setInterval(() => this.#look(), 100)
    this.#look()
  }

  #look(): void {
    for (const pid of this.#pids()) this.#peak = Math.max(this.#peak, residentPart(pid, this.#part))
  }

  stop(): number {
    this.#look()
    clearInterval(this.#timer)
    return this.#peak
  }
}

import { randomUUID } from 'node:crypto'
import { follow, unfollow, type Follower } from './linkedSignal.js'

/** The client's source of time and randomness. Tests can replace it to control both. */
export interface Clock {
  /** Monotonic time in milliseconds. */
  now(): number
  /** Calls `callback` once after `ms` milliseconds. The returned function cancels the timer. */
  timer(ms: number, callback: () => void): () => void
  /** A random number in [0, 1). */
  random(): number
}

/** Node's timers go off at once if they are given more. */
export const TIMER_MAX_MS = 2 ** 31 - 1

/** The default clock, based on `performance.now`, `setTimeout` and `Math.random`. */
export const systemClock: Clock = {
  now: () => performance.now(),
  timer: (ms, callback) => {
    if (ms > TIMER_MAX_MS) return longTimer(ms, callback)
    const timer = setTimeout(callback, ms)
    return () => clearTimeout(timer)
  },
  random: Math.random,
}

function longTimer(ms: number, callback: () => void): () => void {
  let left = ms
  let timer: NodeJS.Timeout
  const wait = (): void => {
    const part = Math.min(left, TIMER_MAX_MS)
    left -= part
    timer = setTimeout(left > 0 ? wait : callback, part)
  }
  wait()
  return () => clearTimeout(timer)
}

/** Nobody else has it: a UUID, which follows from the clock's chance where that is not the system's. */
export function newId(clock: Clock): string {
  if (clock.random === systemClock.random) return randomUUID()
  const digits = Array.from({ length: 32 }, () => Math.floor(clock.random() * 16).toString(16)).join('')
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

/** Resolves after `ms` milliseconds on `clock`. Rejects with the signal's reason if it is aborted first. */
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) return reject(signal.reason as Error)
    const follower: Follower = {
      abort: (reason: Error) => {
        unfollow(signal!, follower)
        cancel()
        reject(reason)
      },
    }
    const cancel = clock.timer(ms, () => {
      if (signal) unfollow(signal, follower)
      resolve()
    })
    if (signal) follow(signal, follower)
    return undefined
  })
}

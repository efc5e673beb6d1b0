import type { RevisionTime } from './piece.js'

/**
 * Chooses among the times of one file. A busy cluster records one for each second and member, so those of a whole backup
 * take hundreds of megabytes a month.
 */
export type PickTimes = (times: readonly RevisionTime[]) => readonly RevisionTime[]

/** Enough for everything but `revisionAt`. */
export const firstTime: PickTimes = times => times.slice(0, 1)

/** Enough for `revisionAt` with this time: the first, the last up to it, and the first after it. */
export const timesAround =
  (time: number): PickTimes =>
  times => {
    const upTo = times.findLastIndex(each => each.time <= time)
    const after = times.findIndex(each => each.time > time)
    return times.filter((_, at) => at === 0 || at === upTo || at === after)
  }

import { LIMITS, type Millis } from '@kvorum/model'

/**
 * How busy a shard is, for the balancer. It is coarse and slow to change on purpose: replicas must not follow every
 * burst of requests.
 */
export interface Weight {
  /** 0 for a quiet shard; otherwise 1/4, 1/2, 1, 2, ... times the requests from which a shard is busy. */
  readonly units: number
  /** Since when the reports have not matched `units`; null: the last one did. */
  readonly offSince: Millis | null
  /** When its replicas last moved; null: the reports have confirmed `units` since. */
  readonly movedAt: Millis | null
}

/** A hot range is split until its pieces are no longer busy. They need a weight, or nothing would spread them. */
const UNITS_MIN = 1 / 4

/** A smaller difference between the weights of two nodes is not worth a transfer or a move. */
export const differInWeight = (one: number, other: number): boolean => Math.abs(one - other) >= 1

export const NO_WEIGHT: Weight = { units: 0, offSince: null, movedAt: null }

/**
 * Reads that a replica serves by itself are not counted, so a shard that has moved to its readers seems quiet. If its weight
 * fell, it would be exchanged for the next busy shard, be busy again, and so on for ever.
 */
export const weightMoved = (weight: Weight, now: Millis): Weight => ({ ...weight, movedAt: now })

/** `busy` is the latest report, as a multiple of the requests from which a shard is busy. */
export function weightAfter(weight: Weight, busy: number, now: Millis, steadyMs: Millis): Weight {
  const { units, movedAt } = weight
  const sinceMove = now - (movedAt ?? -Infinity)
  if (matches(units, busy)) return { units, offSince: null, movedAt: sinceMove < steadyMs ? movedAt : null }
  if (busy < units && sinceMove < LIMITS.movedWeightMs) return { units, offSince: null, movedAt }
  const offSince = weight.offSince ?? now
  if (now - offSince < steadyMs) return { units, offSince, movedAt }
  return { units: busy < UNITS_MIN ? 0 : 2 ** Math.floor(Math.log2(busy)), offSince: null, movedAt: null }
}

/** The ranges overlap, so that a load on the border of two keeps the weight that it has. */
const matches = (units: number, busy: number): boolean =>
  units === 0 ? busy < UNITS_MIN : busy >= 0.75 * units && busy < 2.5 * units

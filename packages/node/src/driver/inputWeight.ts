import type { Input, Parcel } from '../state/types.js'

/**
 * A small write is only proposed or passed on in its turn, and an answer without data is only handed over. More of them in one turn
 * share one message to each peer and one sync. A power of two, so that sums are exact.
 */
const LIGHT = 1 / 4
const LIGHT_COMMAND_BYTES_MAX = 1024
const LIGHT_ANSWER_BYTES_MAX = 16

/** How much of `turnInputsMax` it takes. Every parcel of a frame counts. */
export function weightOf(input: Input): number {
  if (input.kind !== 'parcels') return weightOfOne(input)
  let weight = 0
  for (const parcel of input.parcels) weight += weightOfOne(parcel)
  return weight
}

export const weightOfOne = (one: Input | Parcel): number => (isLight(one) ? LIGHT : 1)

function isLight(one: Input | Parcel): boolean {
  if (one.kind === 'reply') return one.result.ok && one.result.value.body.length <= LIGHT_ANSWER_BYTES_MAX
  if (one.kind !== 'request' || one.request.kind !== 'write') return false
  return one.request.ranges.length === 1 && one.request.command.length <= LIGHT_COMMAND_BYTES_MAX
}

import { listStageTimes, STAGES, type Millis, type StageTimes } from '@kvorum/model'
import type { Orders } from '../state/types.js'

export type Reply = Orders['replies'][number]

export function addTimes(into: StageTimes, times: StageTimes): void {
  for (const stage of STAGES) into[stage] += times[stage]
}

/** To what the node noted from turn to turn, adds what lay before the first and after the last. */
export function endTimes(times: StageTimes, asked: Millis, arrived: Millis, taken: Millis): void {
  let between = 0
  for (const ms of listStageTimes(times)) between += ms
  times.queue += Math.max(0, arrived - asked)
  times.reply += Math.max(0, taken - arrived - between)
}

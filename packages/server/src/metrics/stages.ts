import { listStageTimes, STAGES, type StageTimes } from '@kvorum/model'
import type { Registry } from 'prom-client'
import { Durations } from './durations.js'
import { readMetric } from './readMetric.js'

const NAME = 'kvorum_request_stage_seconds'
const HELP =
  'Time that unary requests spent in each stage on this node, in seconds. Stages that took no time are not counted.'

/** A histogram by stage. Serializable reads that are answered from memory on arrival have no stages, and are not in it. */
export class StageHistogram {
  readonly #durations = STAGES.map(() => new Durations())

  constructor(registry: Registry) {
    readMetric(registry, 'histogram', NAME, HELP, () =>
      STAGES.flatMap((stage, at) => Durations.samples([this.#durations[at]!], NAME, { stage })),
    )
  }

  observe(times: StageTimes): void {
    listStageTimes(times).forEach((ms, at) => {
      if (ms > 0) this.#durations[at]!.observe(ms / 1000)
    })
  }
}

import { bestOf, type Handover } from './handovers.js'
import type { NodeLoad } from './loads.js'
import { differInWeight } from './weight.js'

/** What is being evened out: the replicas of nodes, or their leaderships. */
export interface Measure {
  readonly count: (load: NodeLoad) => number
  readonly weight: (load: NodeLoad) => number
}

export const REPLICAS: Measure = { count: load => load.replicas, weight: load => load.weight }
export const LEADERS: Measure = { count: load => load.leaders, weight: load => load.ledWeight }

/** By how much the sum of squares of the nodes' weights falls if `net` is handed over, halved. Negative: it rises. */
export const reliefOf = ({ shard, from, to }: Handover, { weight }: Measure, net = shard.weight): number =>
  net * (weight(from) - weight(to) - net)

/** A node is worth relieving when it carries this many times the weight of another. */
const OVERLOAD_FACTOR = 1.5

const isOverloaded = (weight: number, other: number): boolean =>
  weight >= OVERLOAD_FACTOR * other && differInWeight(weight, other)

/**
 * The busy shard that should leave an overloaded node. If that makes the numbers uneven, evening them out hands a
 * lighter shard back, so there has to be one.
 */
export function relieve(handovers: readonly Handover[], measure: Measure): Handover | null {
  const { count, weight } = measure
  const isWanted = ({ shard, from, to }: Handover): boolean =>
    shard.weight > 0 && isOverloaded(weight(from), weight(to))
  const wanted = handovers.filter(isWanted)
  if (wanted.length === 0) return null
  const lightest = lightestOf(handovers)
  return bestOf(wanted, handover => {
    const { shard, from, to } = handover
    const back = count(from) > count(to) ? 0 : lightest.get(to)?.get(from)
    if (back === undefined || back >= shard.weight) return null
    const relief = reliefOf(handover, measure, shard.weight - back)
    return relief > 0 ? [relief] : null
  })
}

/** For each node, the least weight that it could hand to each other one. */
function lightestOf(handovers: readonly Handover[]): Map<NodeLoad, Map<NodeLoad, number>> {
  const lightest = new Map<NodeLoad, Map<NodeLoad, number>>()
  for (const { shard, from, to } of handovers) {
    const byTarget = lightest.get(from) ?? new Map<NodeLoad, number>()
    lightest.set(from, byTarget.set(to, Math.min(shard.weight, byTarget.get(to) ?? Infinity)))
  }
  return lightest
}

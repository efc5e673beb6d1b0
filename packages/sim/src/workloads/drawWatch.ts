import {
  compareBytes,
  pointRange,
  prefixRange,
  utf8,
  type KeyRange,
  type Revision,
  type WatchCreate,
} from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { keyPrefix, type Area } from '../plan/plan.js'

/** A watch with random keys and options. */
export function drawWatch(
  cluster: Cluster,
  random: Random,
  area: Area,
  startRevision: Revision,
): WatchCreate {
  return {
    range: drawRange(cluster, random, area),
    startRevision,
    progressNotify: random.chance(0.5),
    noPut: random.chance(0.1),
    noDelete: random.chance(0.1),
    prevKv: random.chance(0.5),
    watchId: 0,
    fragment: random.chance(0.2),
  }
}

/** If all shards share one order of revisions, the range may span several, including those that later splits create. */
function drawRange({ areas, plan }: Cluster, random: Random, area: Area): KeyRange {
  const key = (within: Area, most: number): Uint8Array => utf8(`${keyPrefix(within)}${random.int(0, most)}`)
  if (plan.swarm.cluster.wideWatches && random.chance(0.5)) {
    if (random.chance(0.5)) return prefixRange(utf8('g'))
    const [start, end] = [key(random.pick(areas), 99), key(random.pick(areas), 99)].sort(compareBytes)
    return { start: start!, end: Buffer.concat([end!, utf8('x')]) }
  }
  return random.chance(0.6) ? prefixRange(utf8(keyPrefix(area))) : pointRange(key(area, 2))
}

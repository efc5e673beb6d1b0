import type { Station } from '../network/partition.js'
import type { ClusterOptions } from './swarm.js'

/**
 * Of the member on this machine; '': it is in none. Founders that are neighbours share one, as they share shards at first, so
 * that there is something to spread.
 */
export function zoneAt(station: Station, { zones, nodes }: ClusterOptions): string {
  if (zones === 0) return ''
  return `z${station < nodes ? Math.floor((station * zones) / nodes) : station % zones}`
}

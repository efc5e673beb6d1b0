import type { ClusterReport, Finding, MemberOverview } from '@kvorum/model'
import { zoneKey } from '@kvorum/placement'

type About = Omit<Finding, 'member'>

/** Shards that would lose their majority with a single zone, although there are enough zones for better. */
export function oneZoneShards({ members, shards }: Pick<ClusterReport, 'members' | 'shards'>): About[] {
  if (members.every(({ zone }) => zone === undefined)) return []
  const voters = members.filter(({ isLearner }) => !isLearner)
  const sizes = countsIn(voters).map(({ count }) => count)
  const found = new Map<string, { zone: string; canMove: boolean; ids: number[] }>()
  for (const { id, replicas } of shards) {
    const spare = Math.ceil(replicas.length / 2) - 1
    const fullest = countsIn(voters.filter(voter => replicas.includes(voter.id)))[0]
    const isEnough = sizes.length * spare >= replicas.length
    if (fullest === undefined || fullest.count <= spare || !isEnough) continue
    const canMove = sizes.reduce((sum, size) => sum + Math.min(size, spare), 0) >= replicas.length
    const key = `${fullest.zone} ${canMove}`
    const same = found.get(key) ?? { zone: fullest.zone, canMove, ids: [] }
    same.ids.push(id)
    found.set(key, same)
  }
  return [...found.values()].map(({ zone, canMove, ids }) => ({
    code: 'shardInOneZone',
    severity: 'warning',
    subject: zone,
    text: `Without zone ${zone}, ${shardsText(ids)} cannot be written: too many of the replicas are there.`,
    next: canMove
      ? 'A replica is moved automatically (kvorum shard plan), unless the members elsewhere are down, full or drained: kvorum node list'
      : 'Add members in the other zones: kvorum member add',
  }))
}

/** How many of the members are in each zone, the most first. One that is in none stands alone. */
function countsIn(members: readonly MemberOverview[]): { readonly zone: string; readonly count: number }[] {
  const counts = new Map<string, { zone: string; count: number }>()
  for (const { id, zone } of members) {
    const key = zone === undefined ? ` ${id}` : zoneKey(zone)
    const { count = 0 } = counts.get(key) ?? {}
    counts.set(key, { zone: zone ?? id, count: count + 1 })
  }
  return [...counts.values()].sort((a, b) => b.count - a.count)
}

const NAMED_MAX = 3

export function shardsText(ids: readonly number[]): string {
  if (ids.length === 1) return `shard ${ids[0]}`
  const more = ids.length - NAMED_MAX
  return `${ids.length} shards (${ids.slice(0, NAMED_MAX).join(', ')}${more > 0 ? ' and more' : ''})`
}

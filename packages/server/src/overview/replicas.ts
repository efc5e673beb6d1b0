import type { ClusterReport, Finding, ShardOverview } from '@kvorum/model'
import { shardsText } from './zones.js'

type About = Omit<Finding, 'member'>
type Cluster = Pick<ClusterReport, 'members' | 'shards'>
type MovingFrom = ReadonlyMap<number, readonly string[]> | undefined

const stillMembers = (ids: readonly string[], members: Cluster['members']): string[] =>
  ids.filter(id => members.some(member => member.id === id))

/** Shards with fewer replicas than `wanted` (--replicas; 0 without it), although the cluster has enough members. */
export function missingReplicas(
  { members, shards }: Cluster,
  wanted: number,
  movingFrom: MovingFrom,
): About[] {
  const voters = members.filter(({ isLearner, name }) => !isLearner && name !== '')
  const possible = Math.min(wanted, voters.length)
  // A moving shard lists its new replicas before they have the data.
  const countOf = ({ id, replicas }: ShardOverview): number =>
    stillMembers(movingFrom?.get(id) ?? replicas, members).length
  // A shard without a leader gets no new replicas, and has a more urgent finding.
  const ids = shards.filter(shard => shard.leader !== '' && countOf(shard) < possible).map(({ id }) => id)
  if (ids.length === 0) return []
  return [
    {
      code: 'replicasMissing',
      severity: 'warning',
      text: `There are fewer than ${wanted} replicas of ${shardsText(ids)}.`,
      next: 'New ones are made automatically, unless the other members are down, full or drained: kvorum shard plan',
    },
  ]
}

/** Shards that lost their majority with members that have since been removed, so no finding about a member mentions them. */
export function orphanedShards({ members, shards }: Cluster, movingFrom: MovingFrom): About[] {
  // A member that sends no report may be the leader.
  if (members.some(({ name, report }) => name !== '' && report === null)) return []
  const isOrphaned = ({ id, leader }: ShardOverview): boolean => {
    const voters = movingFrom?.get(id) ?? []
    const left = stillMembers(voters, members)
    return leader === '' && voters.length > 0 && 2 * left.length <= voters.length
  }
  const ids = shards.filter(isOrphaned).map(({ id }) => id)
  if (ids.length === 0) return []
  return [
    {
      code: 'majorityRemoved',
      severity: 'critical',
      text: `Too many replicas were on members that have been removed, so ${shardsText(ids)} cannot be written.`,
      next: 'Start them again with their data: they hand it over and exit. If they are lost, new members cannot help: kvorum recover --help',
    },
  ]
}

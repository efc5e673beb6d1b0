import { META_GROUP, type NodeId } from '@kvorum/model'
import { wantedNodes } from '@kvorum/placement'
import type { Cluster } from '../cluster/cluster.js'
import { stationOf } from '../node/nodeConfig.js'
import { zoneAt } from '../plan/zones.js'
import { hasWipedMember, members } from './soundReplicas.js'

/**
 * The replicas of each shard, and the voters of the meta group, are in as many zones as they can be, as evenly as they can
 * be: nobody who lives could take the place of another and have fewer beside it.
 */
export function isSpread(cluster: Cluster): boolean {
  const leader = cluster.leaderOf(META_GROUP)?.state?.groups.get(META_GROUP)
  const meta = leader?.machine.meta
  if (!leader?.raft || !meta) return false
  // A member that has lost its directory for good cannot say what it knows: then no zone is ever told.
  if (meta.zones.length === 0 && hasWipedMember(cluster)) return true
  const living = members(cluster).filter(({ status }) => status !== 'failed')
  const able = meta.nodes.flatMap(({ id, learner }) =>
    !learner && living.some(node => node.id === id) ? [id] : [],
  )
  const { config } = leader.raft
  const voters = config.replicas.flatMap(({ id, node }) => (config.voters.includes(id) ? [node] : []))
  const groups = meta.shards.shards.map(({ group }) => wantedNodes(meta, group))
  return [voters, ...groups].every(nodes => isBestSpread(cluster, nodes, able))
}

function isBestSpread(cluster: Cluster, nodes: readonly NodeId[], able: readonly NodeId[]): boolean {
  const zoneOf = (node: NodeId): string => zoneAt(stationOf(node), cluster.plan.swarm.cluster)
  const besides = (node: NodeId, leaving: NodeId): number =>
    nodes.filter(other => other !== leaving && zoneOf(other) === zoneOf(node)).length
  const others = able.filter(node => !nodes.includes(node))
  return nodes.every(node => others.every(other => besides(other, node) >= besides(node, node)))
}

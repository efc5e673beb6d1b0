import type { Group } from '@kvorum/node'
import type { Cluster } from '../cluster/cluster.js'
import type { MembersAt } from '../invariants/members.js'
import { nodeOf, stationOf } from '../node/nodeConfig.js'
import type { SimNode } from '../node/simNode.js'

/** Replicas that are expected to take part: of members, and not of a log that the simulator damaged. */
export function* sound(cluster: Cluster): Generator<{ node: SimNode; group: Group }> {
  for (const node of members(cluster)) {
    for (const group of node.state?.groups.values() ?? []) {
      if (!node.corruptGroups.includes(group.id) && group.quarantined === null) yield { node, group }
    }
  }
}

/**
 * Before anything was decided about members, and where nothing ever is, that is everybody. Not a founder without its
 * directory that knows nobody who is left: it waits for ever for their welcome.
 */
export function members(cluster: Cluster): readonly SimNode[] {
  const { latest } = cluster.observer.members
  if (latest.index === 0) return cluster.nodes
  return cluster.nodes.filter(node => isMember(latest, node) && !(node.wiped && isLost(cluster, node)))
}

/** Some member has lost its directory, whether it is expected to take part or not. */
export const hasWipedMember = ({ nodes, observer }: Cluster): boolean =>
  nodes.some(node => node.wiped && isMember(observer.members.latest, node))

/**
 * Whoever could tell it has stopped for good or moved away from where it would look, and nobody looks for who was removed. Others that were
 * removed or wiped know no better.
 */
export const isLost = ({ world: { addresses }, observer, nodes }: Cluster, { state }: SimNode): boolean =>
  state !== null &&
  [...state.peers.values()].every(
    ({ node, urls, said }) =>
      observer.members.latest.removed.includes(node) ||
      nodes[stationOf(node)]?.status === 'failed' ||
      nodes[stationOf(node)]?.wiped === true ||
      [...urls, ...said].every(url => addresses.at(url) !== stationOf(node)),
  )

/** Those whose replica of the first shard is sound. */
export const soundNodes = (cluster: Cluster): SimNode[] =>
  [...sound(cluster)].filter(({ group }) => group.id === cluster.dataGroups[0]).map(({ node }) => node)

const isMember = ({ members }: MembersAt, node: SimNode): boolean =>
  members.some(member => member.node === nodeOf(node.station))

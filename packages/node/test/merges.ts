import { fromUtf8, groupId, META_GROUP, utf8, type ClientRequest } from '@kvorum/model'
import { encodeMetaCommand, type MetaState } from '@kvorum/placement'
import type { MiniCluster, MiniNode } from './miniCluster.js'
import { ALL, get, pairs, reply } from './requests.js'

export const metaOf = ({ state }: MiniNode): MetaState | null =>
  state.groups.get(META_GROUP)?.machine.meta ?? null

export const startsAt = (node: MiniNode): string[] =>
  metaOf(node)?.shards.shards.map(({ range }) => fromUtf8(range.start)) ?? []

export const merge = (one: number, other: number): ClientRequest => ({
  kind: 'meta',
  command: encodeMetaCommand({ kind: 'mergeShards', groups: [groupId(one), groupId(other)] }),
})

export const split = (at: string): ClientRequest => ({
  kind: 'meta',
  command: encodeMetaCommand({ kind: 'splitShard', at: utf8(at), group: null }),
})

/** The node has the shards of its map, and nothing of any other. */
function isSteady(node: MiniNode): boolean {
  const { groups, replicas } = node.state
  const meta = metaOf(node)
  if (meta === null || meta.merge !== null || meta.operations.length > 0 || replicas.retired.size > 0)
    return false
  const { shards } = meta.shards
  return (
    groups.size === shards.length + 1 &&
    shards.every(({ group, epoch }) => groups.get(group)?.machine.shard?.epoch === epoch)
  )
}

export function untilShards(cluster: MiniCluster, count: number): void {
  cluster.until(
    () => cluster.nodes.every(node => !node.up || (isSteady(node) && startsAt(node).length === count)),
    60_000,
  )
}

/** Asks for a split or a merge, and waits until there are so many shards. */
export function reshape(cluster: MiniCluster, request: ClientRequest, count: number): void {
  reply(
    cluster.ask(
      cluster.nodes.find(({ up }) => up)!,
      request,
    ),
  )
  untilShards(cluster, count)
}

export const valuesAt = (node: MiniNode): string =>
  pairs(node.cluster.ask(node, get(ALL)))
    .map(pair => pair.replace(/@.*/, ''))
    .join(' ')

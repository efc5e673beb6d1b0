import { askByRequest, type KvNode } from '@kvorum/model'

/** The same node, asked and watched in another way. */
export const nodeThrough = (
  node: KvNode,
  { request, openWatch }: Pick<KvNode, 'request' | 'openWatch'>,
): KvNode => ({
  cluster: node.cluster,
  self: node.self,
  request,
  ...askByRequest(request),
  openWatch,
  status: () => node.status(),
  leaderNode: () => node.leaderNode(),
  members: () => node.members(),
  shards: () => node.shards(),
  shardPlan: () => node.shardPlan(),
  isLearner: () => node.isLearner(),
  holdState: () => node.holdState(),
  auth: () => node.auth(),
  stop: () => node.stop(),
})

import type { JoinAnswer } from '@kvorum/model'
import { notStarted } from '@kvorum/placement'
import { votersOf } from '../state/groupMachine.js'
import type { Bootstrap } from '../state/types.js'

/**
 * What a member begins with that had to ask who it is.
 *
 * One that has run before may have shards in its store that were split or merged since. So the map of the answer does not say
 * which rows are whose, and a new replica that cleared its keys by that map would delete those of another.
 */
export const newcomerBootstrap = (
  answer: Extract<JoinAnswer, { kind: 'member' }>,
  { hasRunBefore }: { readonly hasRunBefore: boolean },
): Bootstrap => ({
  nodes: answer.members.map(({ node, peerUrls }) => notStarted(node, peerUrls)),
  metaConfig: votersOf([]),
  shards: answer.shards.map(shard => ({ ...shard, replicas: [] })),
  mapChanged: hasRunBefore,
  joined: answer.replica,
  level: answer.level,
})

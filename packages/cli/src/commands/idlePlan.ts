import type { pb } from '@kvorum/protocol'
import { nameOf } from './shardNames.js'
import {
  isWithoutMajority,
  shardState,
  shardsWithoutMajority,
  TO_RESTORE_MAJORITY,
  type ShardList,
} from './shardState.js'

/** The most by which the balancer lets the numbers of replicas, or of leaderships, differ. */
const SPREAD_MAX = 2
const NO_STEP = 'No step is planned right now.'

/** Why the balancer has no step. It also has none while it waits, so that alone does not mean that all is balanced. */
export function idleText({ replicas }: pb.PlanShardsResponse, list: ShardList | null): string {
  if (list === null) return NO_STEP
  const open = [
    ...unsteadyShards(list),
    ...missingReplicas(list, replicas),
    ...membersToLeave(list, replicas),
    ...(shardsWithoutMajority(list).length > 0
      ? [`A shard without a majority cannot move.\n${TO_RESTORE_MAJORITY}`]
      : []),
  ]
  if (open.length > 0) return [NO_STEP, ...open].join('\n')
  if (isUneven(list))
    return (
      'No step is planned right now, although replicas or leaders are uneven. The balancer waits for members that are\n' +
      'slow or have just connected, and it respects zones and kvorum shard transfer.'
    )
  return replicas === 0
    ? 'Nothing to do: every member has a replica of every shard, and the leaders are balanced.'
    : 'Nothing to do: replicas and leaders of all shards with a majority are balanced.'
}

const unsteadyShards = (list: ShardList): string[] =>
  list.shards.flatMap(shard => {
    const state = shardState(list, shard)
    return state === 'steady' ? [] : [`shard ${shard.shard}: ${state}`]
  })

function missingReplicas(list: ShardList, replicas: number): string[] {
  const { shards, nodes } = list
  const count = shards.filter(
    shard => shard.replica_ids.length < replicas && !isWithoutMajority(list, shard),
  ).length
  if (count === 0) return []
  const short = `${count === 1 ? '1 shard has' : `${count} shards have`} fewer than ${replicas} replicas`
  const eligible = nodes.filter(node => !node.draining && !node.is_learner)
  return [
    eligible.length < replicas
      ? `${short}, and too few members can take one: add or undrain a member`
      : short,
  ]
}

/** Those that hold replicas, and are drained or missing. */
const membersToLeave = (list: pb.ListShardsResponse, replicas: number): string[] =>
  list.nodes.flatMap(({ node_id: id, shards, draining, connected }) => {
    if (shards === 0) return []
    const member = `member ${nameOf(list, id)}`
    if (draining) return [`${member}: being drained, but it still holds replicas`]
    if (connected) return []
    return replicas === 0
      ? [`${member}: missing`]
      : [`${member}: missing; its replicas move after --dead-node-after, if another member can take them`]
  })

function isUneven({ nodes }: pb.ListShardsResponse): boolean {
  const usable = nodes.filter(node => node.connected && !node.draining && !node.is_learner)
  return [usable.map(({ shards }) => shards), usable.map(({ leads }) => leads)].some(
    counts => Math.max(...counts) - Math.min(...counts) > SPREAD_MAX,
  )
}

import { setMaxListeners } from 'node:events'
import { decodeReply, groupId, LIMITS, nodeId, ok, refuse, type NodeId, type Result } from '@kvorum/model'
import type { GroupId, ShardsView, ShardView } from '@kvorum/model'
import {
  encodeMetaCommand,
  MERGES_FROM_LEVEL,
  replicasAfter,
  whyApart,
  type MetaCommand,
} from '@kvorum/placement'
import { toShardDescription, toShardNode, toShardStep } from '@kvorum/protocol'
import type { Edge } from '../edge/edge.js'
import { requestOptions } from '../edge/requestOptions.js'
import { clusterHeader } from './cluster.js'
import type { Call, ResponseOf, Unary } from './handler.js'
import { leadersFor } from './shardLeaders.js'

/**
 * How an operator sees and changes shards. A change is one command of the meta group, which refuses what cannot be:
 * what this member knew when it asked may be old by then, and nothing is half done.
 */
export const shardList: Unary<'kvorum.v1.Shard/List'> = async (edge, request, call) => {
  const view = request.serializable ? await shardsOf(edge, call, false) : await withLeaders(edge, call)
  if (!view.ok) return view
  if (request.leaders_only) return listLeaders(edge, view.value, call)
  const { mapVersion, replicas, shards, nodes } = view.value
  return ok({
    header: clusterHeader(edge),
    map_version: mapVersion,
    replicas,
    shards: shards.map(toShardDescription),
    nodes: nodes.map(toShardNode),
  })
}

async function listLeaders(
  edge: Edge,
  { shards }: ShardsView,
  call: Call,
): Promise<Result<ResponseOf<'kvorum.v1.Shard/List'>>> {
  const decision = await edge.auth.decide(edge.unguarded, call.meta, { kind: 'user' })
  if (!decision.ok) return decision
  const led = leadersFor(shards, decision.value.rights)
  return ok({
    header: clusterHeader(edge),
    shards: led.map(({ start, leader }) => ({ start, leader_id: leader })),
  })
}

export const shardPlan: Unary<'kvorum.v1.Shard/Plan'> = async (edge, _, call) => {
  const fresh = await shardsOf(edge, call, true)
  if (!fresh.ok) return fresh
  const plan = edge.node.shardPlan()
  if (plan === null) return refuse('noLeader')
  const { replicas, automatic, steps } = plan
  return ok({ header: clusterHeader(edge), replicas, automatic, steps: steps.map(toShardStep) })
}

export const shardSplit: Unary<'kvorum.v1.Shard/Split'> = async (edge, request, call) => {
  const group = request.shard === 0 ? null : groupId(request.shard)
  const begun = await command(edge, call, { kind: 'splitShard', at: request.at, group })
  if (!begun.ok) return begun
  const reply = decodeReply(begun.value.body)
  return ok({ header: clusterHeader(edge), right: reply.kind === 'splitBegun' ? reply.right : 0 })
}

export const shardMerge: Unary<'kvorum.v1.Shard/Merge'> = async (edge, request, call) => {
  const view = await shardsOf(edge, call, true)
  if (!view.ok) return view
  const [one, other] = [shardNamed(view.value, request.shard), shardNamed(view.value, request.other)]
  if (!one.ok) return one
  if (!other.ok) return other
  // The meta group would refuse it as well, but asking raises the level of the cluster, which closes the way back.
  const detail =
    whyApart(view.value.shards, one.value, other.value, ({ replicas }) => replicas) ??
    whyNoFirstMerge(edge, view.value)
  if (detail !== null) return refuse('mergeRefused', { detail })
  const begun = await command(edge, call, {
    kind: 'mergeShards',
    groups: [one.value.group, other.value.group],
  })
  return begun.ok ? ok({ header: clusterHeader(edge) }) : begun
}

/** The first merge raises the level of the cluster, so it would wait for every member that has ever started. */
function whyNoFirstMerge({ node }: Edge, { nodes }: ShardsView): string | null {
  const down = nodes.find(({ name, connected }) => name !== '' && !connected)
  if (down === undefined || node.status().highestLevel >= MERGES_FROM_LEVEL) return null
  return `the first merge in a cluster needs all members, and ${down.name} is down`
}

export const shardMove: Unary<'kvorum.v1.Shard/Move'> = async (edge, request, call) => {
  const [from, to] = [nodeId(request.from_id), nodeId(request.to_id)]
  const view = await shardsOf(edge, call, true)
  if (!view.ok) return view
  const shard = shardNamed(view.value, request.shard)
  if (!shard.ok) return shard
  const { group, replicas } = shard.value
  if (view.value.replicas === 0) return refuse('shardNotPlaced')
  if (!replicas.includes(from)) return misplaced(from, group, 'has no replica of')
  if (replicas.includes(to)) return misplaced(to, group, 'already has a replica of')
  const target = view.value.nodes.find(({ node }) => node === to)
  if (target?.learner === true) return unfit(to, 'is a learner: promote it first')
  // The move could not be taken back, and would hold up others until the member returns or is taken for dead.
  if (target?.connected === false) return unfit(to, 'is down')
  const nodes = replicasAfter(replicas, { from, to })
  const moved = await command(edge, call, {
    kind: 'placeShard',
    group,
    before: replicas,
    nodes,
    override: false,
  })
  return moved.ok ? ok({ header: clusterHeader(edge) }) : moved
}

export const shardTransfer: Unary<'kvorum.v1.Shard/Transfer'> = async (edge, request, call) => {
  const to = nodeId(request.to_id)
  const view = await shardsOf(edge, call, true)
  if (!view.ok) return view
  const shard = shardNamed(view.value, request.shard)
  if (!shard.ok) return shard
  const { group, replicas, heldAt } = shard.value
  const target = view.value.nodes.find(({ node }) => node === to)
  if (target === undefined) return refuse('memberNotFound')
  if (!replicas.includes(to)) return misplaced(to, group, 'has no replica of')
  if (!target.connected) return unfit(to, 'is down')
  // Before it is there: the balancer must not hand it back in between.
  const held = await command(edge, call, { kind: 'holdLeader', group, node: to, hold: true })
  if (!held.ok) return held
  const moved = await edge.node.request({ kind: 'moveLeader', to, group }, requestOptions(edge, call))
  // A shard has one hold, so the new one has replaced that of an earlier transfer.
  if (!moved.ok)
    await command(edge, call, { kind: 'holdLeader', group, node: heldAt ?? to, hold: heldAt !== null })
  return moved.ok ? ok({ header: clusterHeader(edge) }) : moved
}

export const shardDrain: Unary<'kvorum.v1.Shard/Drain'> = async (edge, request, call) => {
  const node = nodeId(request.node_id)
  const drained = await command(edge, call, { kind: 'drainNode', node, drain: !request.undo })
  if (drained.ok) return ok({ header: clusterHeader(edge) })
  // That refusal advises adding a member, which does not help a shard without a majority.
  const isStuck = drained.error.code === 'drainNowhere' && holdsStuckShard(edge.node.shards(), node)
  return isStuck ? refuse('unhealthy') : drained
}

/** Whether the member has a replica of a shard of which no majority can be reached. */
function holdsStuckShard(view: ShardsView | null, member: NodeId): boolean {
  if (view === null) return false
  const reached = new Set(view.nodes.filter(({ connected }) => connected).map(({ node }) => node))
  return view.shards.some(
    ({ replicas }) =>
      replicas.includes(member) && 2 * replicas.filter(node => reached.has(node)).length <= replicas.length,
  )
}

const command = (edge: Edge, call: Pick<Call, 'signal' | 'stages'>, meta: MetaCommand) =>
  edge.node.request({ kind: 'meta', command: encodeMetaCommand(meta) }, requestOptions(edge, call))

export async function shardsOf(
  edge: Edge,
  call: Pick<Call, 'signal' | 'stages'>,
  fresh: boolean,
): Promise<Result<ShardsView>> {
  if (fresh) {
    const barrier = await edge.node.request({ kind: 'barrier' }, requestOptions(edge, call))
    if (!barrier.ok) return barrier
  }
  const view = edge.node.shards()
  return view === null ? refuse('noLeader') : ok(view)
}

/** Longer than an election takes. */
const LEADERS_MS = 2_000

/**
 * Of shards that are elsewhere this member knows the leader only while it sends requests there: so it sends one. A shard
 * that does not answer in time is told of as it was known.
 */
async function withLeaders(edge: Edge, call: Pick<Call, 'signal' | 'stages'>): Promise<Result<ShardsView>> {
  const view = await shardsOf(edge, call, true)
  if (!view.ok) return view
  const { node } = edge
  const elsewhere = view.value.shards
    .filter(({ replicas, leader }) => leader === 0n || !replicas.includes(node.self))
    .slice(0, LIMITS.leadersAskedMax)
  if (elsewhere.length === 0) return view
  const options = { ...requestOptions(edge, call), timeoutMs: LEADERS_MS }
  // Each request listens to the client's signal, and Node.js warns of a leak from eleven on.
  setMaxListeners(0, call.signal)
  await Promise.all(
    elsewhere.map(({ group, range }) => node.request({ kind: 'follow', group, range, after: 0 }, options)),
  )
  return shardsOf(edge, call, false)
}

function shardNamed({ shards }: ShardsView, number: number): Result<ShardView> {
  const shard = shards.find(({ group }) => group === number)
  return shard === undefined ? refuse('shardNotFound') : ok(shard)
}

const unfit = (node: NodeId, why: string) =>
  refuse('placeInvalid', { detail: `member ${node.toString(16)} ${why}` })

const misplaced = (node: NodeId, group: GroupId, what: string) => unfit(node, `${what} shard ${group}`)

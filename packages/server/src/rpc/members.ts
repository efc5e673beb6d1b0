import { decodeReply, nodeId, ok, refuse } from '@kvorum/model'
import { encodeMetaCommand, LEARNERS_MAX, type MemberCommand } from '@kvorum/placement'
import { toMember } from '@kvorum/protocol'
import type { Edge } from '../edge/edge.js'
import { requestOptions } from '../edge/requestOptions.js'
import { freshId, peerUrlsOf } from '../node/newMember.js'
import { clusterHeader } from './cluster.js'
import type { Call, Unary } from './handler.js'

/** Changes of the members: each is one command of the meta group, answered when that is applied. */
export const memberAdd: Unary<'etcdserverpb.Cluster/MemberAdd'> = async (edge, request, call) => {
  const urls = peerUrlsOf(request.peerURLs)
  if (!urls.ok) return urls
  const node = freshId()
  const newcomer = { node, peerUrls: urls.value, strict: edge.limits.strictReconfig }
  const changed = await (request.isLearner
    ? addLearner(edge, call, newcomer)
    : change(edge, call, { kind: 'addMember', learner: false, ...newcomer }))
  if (!changed.ok) return changed
  const member = changed.value.members.find(({ ID }) => ID === node) ?? null
  return ok({ ...changed.value, member })
}

/**
 * Older releases know a command for a single learner only. As long as it suffices, the cluster can go back to them; the
 * other one waits until all members know it.
 */
async function addLearner(
  edge: Edge,
  call: Call,
  newcomer: Pick<Extract<MemberCommand, { kind: 'addLearner' }>, 'node' | 'peerUrls' | 'strict'>,
): ReturnType<typeof change> {
  const { learnersMax, requestTimeoutMs } = edge.limits
  if (learnersMax < LEARNERS_MAX) return refuse('tooManyLearners')
  const due = performance.now() + requestTimeoutMs
  const added = await change(edge, call, { kind: 'addMember', learner: true, ...newcomer })
  if (added.ok || added.error.code !== 'tooManyLearners' || learnersMax === LEARNERS_MAX) return added
  const left = Math.max(0, due - performance.now())
  return change(edge, call, { kind: 'addLearner', learnersMax, ...newcomer }, left)
}

export const memberRemove: Unary<'etcdserverpb.Cluster/MemberRemove'> = (edge, request, call) =>
  change(edge, call, {
    kind: 'removeMember',
    node: nodeId(request.ID),
    strict: edge.limits.strictReconfig,
  })

export const memberUpdate: Unary<'etcdserverpb.Cluster/MemberUpdate'> = (edge, request, call) => {
  const urls = peerUrlsOf(request.peerURLs)
  if (!urls.ok) return Promise.resolve(urls)
  return change(edge, call, { kind: 'updateMember', node: nodeId(request.ID), peerUrls: urls.value })
}

export const memberPromote: Unary<'etcdserverpb.Cluster/MemberPromote'> = (edge, request, call) =>
  change(edge, call, {
    kind: 'promoteMember',
    node: nodeId(request.ID),
    strict: edge.limits.strictReconfig,
  })

/** Its answer carries no header, as in etcd. */
export const moveLeader: Unary<'etcdserverpb.Maintenance/MoveLeader'> = async (edge, request, call) => {
  const moved = await edge.node.request(
    { kind: 'moveLeader', to: nodeId(request.targetID) },
    requestOptions(edge, call),
  )
  return moved.ok ? ok({ header: null }) : moved
}

async function change(
  edge: Edge,
  call: Pick<Call, 'signal' | 'stages'>,
  command: MemberCommand,
  timeoutMs: number = edge.limits.requestTimeoutMs,
) {
  const result = await edge.node.request(
    { kind: 'meta', command: encodeMetaCommand(command) },
    { ...requestOptions(edge, call), timeoutMs },
  )
  if (!result.ok) return result
  const reply = decodeReply(result.value.body)
  const members = reply.kind === 'members' ? reply.members : edge.node.members()
  return ok({ header: clusterHeader(edge), members: members.map(toMember) })
}

import { compareBytes, utf8 } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import type { Random } from '@kvorum/sim'
import type { ServerProcess } from '../process/serverProcess.js'
import { holds, pause, until } from '../process/until.js'
import type { Rig } from './rig/rig.js'
import { failedCall } from './workloads/workers.js'

// Changes of members and shards. Each resolves, with a line for the report, once the cluster shows that it is complete.

const RETRY_MS = 200
const STEADY = 0

/** A fault can swallow the request or its answer, so this asks until the result shows. */
async function insist(
  what: string,
  request: () => Promise<unknown>,
  isDone: () => Promise<boolean>,
): Promise<void> {
  let refusal = 'none'
  await holds(what, async () => {
    await request().catch((error: unknown) => (refusal = String(error)))
    await pause(RETRY_MS)
    return (await isDone().catch(failedCall)) === true
  }).catch((error: unknown) => {
    throw new Error(`${String(error)}; last refusal: ${refusal}`)
  })
}

const steadyShards = async ({ admin }: Rig): Promise<pb.ShardDescription[]> =>
  (await admin.call('kvorum.v1.Shard/List', {})).shards.filter(
    ({ state, leader_id }) => Number(state) === STEADY && leader_id !== 0n,
  )

const members = async ({ admin }: Rig): Promise<readonly pb.Member[]> =>
  (await admin.call('etcdserverpb.Cluster/MemberList', { linearizable: true })).members

export async function split(rig: Rig, key: string): Promise<string> {
  const at = utf8(key)
  await insist(
    `a split at ${key}`,
    () => rig.admin.call('kvorum.v1.Shard/Split', { at }),
    async () => (await steadyShards(rig)).some(({ start }) => compareBytes(start, at) === 0),
  )
  return `a new shard starts at ${key}`
}

/** Undoes the split at `key`. */
export async function merge(rig: Rig, key: string): Promise<string> {
  const pair = async (): Promise<{ shard: number; other: number } | null> => {
    const { shards } = await rig.admin.call('kvorum.v1.Shard/List', {})
    const at = shards.findIndex(({ start }) => compareBytes(start, utf8(key)) === 0)
    return at < 0 ? null : { shard: shards[at - 1]!.shard, other: shards[at]!.shard }
  }
  await insist(
    `a merge at ${key}`,
    () => pair().then(both => both && rig.admin.call('kvorum.v1.Shard/Merge', both)),
    async () => (await pair()) === null,
  )
  return `the shard that started at ${key} was merged`
}

/** Needs more members than replicas. */
export async function moveReplica(rig: Rig, random: Random): Promise<string> {
  const {
    shard,
    replica_ids: replicas,
    leader_id: from,
  } = await until('a shard that can be moved', async () => {
    const shards = (await steadyShards(rig).catch(failedCall)) ?? []
    return shards.length === 0 ? null : random.pick(shards)
  })
  const target = rig.cluster.nodes.find(node => !replicas.includes(rig.idOf(node)))!
  const to = rig.idOf(target)
  await insist(
    `shard ${shard} to move to ${target.plan.name}`,
    () => rig.admin.call('kvorum.v1.Shard/Move', { shard, from_id: from, to_id: to }),
    async () => (await steadyShards(rig)).some(now => now.shard === shard && now.replica_ids.includes(to)),
  )
  return `the leading replica of shard ${shard} moved to ${target.plan.name}`
}

export async function removeMember(rig: Rig, node: ServerProcess): Promise<string> {
  const ID = rig.idOf(node)
  node.expectEnd()
  await insist(
    `${node.plan.name} to be removed`,
    () => rig.admin.call('etcdserverpb.Cluster/MemberRemove', { ID }),
    async () => (await members(rig)).every(member => member.ID !== ID),
  )
  await node.ended()
  rig.cluster.nodes.splice(rig.cluster.nodes.indexOf(node), 1)
  return `${node.plan.name} was removed`
}

/** The new member takes over the addresses of a removed one, and with them its clients. */
export async function addMember(rig: Rig, removed: ServerProcess): Promise<string> {
  const name = `n${rig.everyNode.length + 1}`
  const listens = removed.plan.flags.findLast(flag => flag.startsWith('--listen-peer-urls='))!
  const { server, peerUrl } = await rig.cluster.newcomer(name, removed, [listens])
  const listed = async (): Promise<pb.Member | undefined> =>
    (await members(rig)).find(({ peerURLs }) => peerURLs.includes(peerUrl))
  await insist(
    `${name} to be added`,
    () => rig.admin.call('etcdserverpb.Cluster/MemberAdd', { peerURLs: [peerUrl], isLearner: true }),
    async () => (await listed()) !== undefined,
  )
  await rig.install(server)
  await insist(
    `${name} to be promoted`,
    () => rig.admin.call('etcdserverpb.Cluster/MemberPromote', { ID: rig.idOf(server) }),
    async () => (await listed())?.isLearner === false,
  )
  rig.cluster.nodes.push(server)
  return `${name} joined as a learner and was promoted`
}

import {
  encodeShardCommand,
  groupId,
  leaseId,
  rangesOf,
  utf8,
  type ClientRequest,
  type ClientResult,
  type Op,
} from '@kvorum/model'
import { MiniCluster, type MiniNode, type MiniOptions } from './miniCluster.js'

/** A cluster whose keys are in three shards, and what tests of several shards ask it. */

const THREE = [
  { start: utf8(''), end: utf8('h') },
  { start: utf8('h'), end: utf8('p') },
  { start: utf8('p'), end: null },
]

/** All groups have a leader. */
export function threeShards(options: MiniOptions = {}): MiniCluster {
  const cluster = new MiniCluster({ ranges: THREE, oracle: true, ...options })
  cluster.until(() => [0, 1, 2, 3].every(group => cluster.leaderOf(group) !== undefined))
  return cluster
}

/** All groups are led by the node. */
export function ledBy(cluster: MiniCluster, node: MiniNode): void {
  for (const group of [0, 1, 2, 3]) leadWith(node, group, cluster)
}

export function leadWith(node: MiniNode, group: number, cluster = node.cluster): void {
  const leader = cluster.leaderOf(group)!
  if (leader !== node) cluster.ask(leader, { kind: 'moveLeader', group: groupId(group), to: node.id })
  cluster.until(() => cluster.leaderOf(group) === node)
}

export interface Led {
  readonly cluster: MiniCluster
  /** Of all groups. */
  readonly leader: MiniNode
  readonly other: MiniNode
  readonly third: MiniNode
}

export function ledByFirst(options: MiniOptions = {}): Led {
  const cluster = threeShards(options)
  const [leader, other, third] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  ledBy(cluster, leader)
  return { cluster, leader, other, third }
}

export const write = (op: Op): ClientRequest => ({
  kind: 'write',
  ranges: rangesOf(op),
  command: encodeShardCommand({ kind: 'write', op }),
})

export const putOp = (key: string): Op => ({
  kind: 'put',
  key: utf8(key),
  value: utf8('1'),
  lease: leaseId(0n),
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
})

/** One transaction that puts all these keys. */
export const puts = (...keys: string[]): ClientRequest =>
  write({ kind: 'txn', compares: [], success: keys.map(putOp), failure: [] })

export function revisionOf(result: ClientResult): number {
  if (!result.ok) throw new Error(`refused: ${result.error.code}`)
  return result.value.header.revision
}

/** What transactions have left in the shards of the running nodes: prepared parts and records. */
export const locks = (cluster: MiniCluster): number =>
  heldLocks(cluster) + transactionsIn(cluster).reduce((sum, { records }) => sum + records.length, 0)

/** Of keys, whatever is still remembered of how they were decided. */
export const heldLocks = (cluster: MiniCluster): number =>
  transactionsIn(cluster).reduce((sum, { prepared }) => sum + prepared.length, 0)

const transactionsIn = ({ nodes }: MiniCluster) =>
  nodes
    .filter(({ up }) => up)
    .flatMap(node => [...node.state.groups.values()])
    .map(({ machine }) => machine.revisions.transactions)

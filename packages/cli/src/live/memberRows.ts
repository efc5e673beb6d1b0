import type { pb } from '@kvorum/protocol'
import { formatBytes } from '../format/bytes.js'
import { RANKS, type MemberView, type Row, type Status, type View } from './view.js'

export const MEMBER_TITLES = [
  'MEMBER',
  'STATE',
  'LAG',
  'SHARDS',
  'LEADS',
  'SIZE',
  'TOOK',
  'ENDPOINT, PROBLEMS',
]

const idOf = (status: Status): bigint => status.header?.member_id ?? 0n

/** The worst first, then by name. */
export function memberRows({ members, shards }: View): Row[] {
  const statuses = members.flatMap(({ status }) => status ?? [])
  // With --replicas, a member without the first shard reports the indexes of another log.
  const logOf = (status: Status): string =>
    (shards?.replicas ?? 0) > 0 && shards?.shards[0]?.replica_ids.includes(idOf(status)) === false
      ? 'meta'
      : 'first'
  const newestFor = ({ status }: MemberView): number =>
    status === null
      ? 0
      : Math.max(
          ...statuses.filter(other => logOf(other) === logOf(status)).map(({ raftIndex }) => raftIndex),
        )
  return members
    .map(member => ({ name: member.name, row: rowOf(member, newestFor(member), shards) }))
    .toSorted((a, b) => RANKS[a.row.grade] - RANKS[b.row.grade] || a.name.localeCompare(b.name))
    .map(({ row }) => row)
}

function rowOf(member: MemberView, newest: number, shards: pb.ListShardsResponse | null): Row {
  const { name, endpoint, status, reason, tookMs } = member
  const address = endpoint.replace(/^https?:\/\//, '')
  if (status === null)
    return { grade: 'bad', cells: [name, 'silent', [address, reason].filter(Boolean).join(': ')] }
  const node = shards?.nodes.find(({ node_id: id }) => id === idOf(status))
  const { errors, dbSize, raftAppliedIndex } = status
  const state = stateOf(status, node)
  return {
    grade: errors.length > 0 ? 'bad' : node?.draining === true ? 'odd' : 'well',
    cells: [
      name,
      state,
      String(Math.max(0, newest - raftAppliedIndex)),
      node === undefined ? '' : String(node.shards),
      node === undefined ? '' : String(node.leads),
      formatBytes(dbSize),
      `${Math.round(tookMs)}ms`,
      [address, errors.map(error => error.trim()).join('; ')].filter(Boolean).join(' '),
    ],
  }
}

function stateOf(status: Status, node: pb.ShardNode | undefined): string {
  if (node?.draining === true) return 'draining'
  if (status.leader === 0n) return 'no leader'
  if (status.isLearner) return 'learner'
  return status.leader === idOf(status) ? 'leader' : 'follower'
}

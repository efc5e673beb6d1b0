import {
  commandHeader,
  decodeShardCommand,
  isLendable,
  leasesOf,
  NO_LEASE,
  plainPut,
  opFor,
  type ClientRequest,
  type GroupId,
  type KeyRange,
  type Op,
  type TransactionWork,
} from '@kvorum/model'
import { routeRanges, shardOf, type ShardDescriptor, type ShardMap } from '@kvorum/placement'
import type { Call } from '../calls/calls.js'
import { shardOfGroup } from '../state/groupMachine.js'
import { awaitsOracleMode, inOracleMode, metaOf } from '../state/membership.js'
import type { NodeState } from '../state/state.js'
import { checkingShards, leasesToCheck } from './leaseRights.js'
import type { ClientTransaction, Task } from './state.js'

/** What one shard is asked to prepare. */
export interface Share {
  readonly group: GroupId
  readonly locks: readonly KeyRange[]
  readonly work: TransactionWork
}

/** A client's write that has to be a transaction of shards, by its keys, its leases or its session. */
export function isOfSeveralShards(state: NodeState, { origin, request }: Call): boolean {
  const { shards } = state.shards
  if (shards.length < 2 || request.kind !== 'write' || origin.kind !== 'client') return false
  if (!inOracleMode(state) && !awaitsOracleMode(state)) return false
  const put = plainPut(request.command)
  if (put !== null && (put.session === null || isLendable(put.session.session))) return false
  const routed = routeRanges(state.shards, request.ranges)
  if (routed.length > 1) return true
  const isAtHome = routed[0] === undefined || routed[0].shard === shards[0]
  if (isAtHome && !isRestricted(request)) return false
  // A shard can carry out writes of a session that it may borrow (docs/decisions/0022-sessions-over-shards.md).
  const id = commandHeader(request.command).session?.session
  if (!isAtHome && id !== undefined && !isLendable(id)) return true
  const command = decodeShardCommand(request.command)
  return command.kind === 'write' && leasesOf(command.op).size > 0
}

/** Such a user's leases may have to be checked in other shards: see leaseRights.ts. */
export const isRestricted = ({ authority }: ClientRequest): boolean =>
  authority !== undefined && authority.writable !== null

/** By the newest map; 'later': that one is too old for what the home knows already. The home comes first. */
export function sharesOf(state: NodeState, transaction: ClientTransaction): readonly Share[] | 'later' {
  const { task } = transaction
  const { request } = transaction.call
  if (task.kind === 'revoke') return sharesOfRevoke(state, task)
  if (task.kind === 'lend') return sharesOfLend(state, task)
  const written = request.kind === 'write' ? request.ranges : []
  const locks = new Map(routeRanges(state.shards, written).map(part => [part.shard, part.ranges]))
  const leases = [...leasesOf(task.op)]
  const { session: tag } = task
  // After a merge, other attempts of the write go straight to its only shard, and would not see an answer that the home saves later.
  const needsHome = tag !== null && (locks.size > 1 || !isLendable(tag.session))
  if (leases.length === 0 && !needsHome)
    return [...locks].map(([shard, own]) => ({
      group: shard.group,
      locks: own,
      work: { kind: 'op', op: opFor(task.op, shard.range) },
    }))
  const [home, ...others] = state.shards.shards
  const known = [...placesOf(state.shards, task.op)].filter(shard => shard !== home)
  const checking = new Set(checkingShards(state, transaction))
  const asked = others.filter(shard => locks.has(shard) || checking.has(shard))
  // Only a transaction confirms where a lease has keys, and a transaction needs two shards.
  if (asked.length === 0 && leasesToCheck(transaction).length > 0) asked.push(...others.slice(0, 1))
  const ranges = known.map(({ range }) => range)
  return [home!, ...asked].map(shard => {
    const op = opFor(task.op, shard.range)
    const work: TransactionWork =
      leases.length === 0 ? { kind: 'op', op } : { kind: 'attach', op, leases, ranges }
    // Another shard may have carried out the write already, when its keys were all there.
    const isWritten = tag !== null && (shard === home || isLendable(tag.session))
    return {
      group: shard.group,
      locks: locks.get(shard) ?? [],
      work: isWritten ? { ...work, session: { tag, lease: NO_LEASE } } : work,
    }
  })
}

/** Which shards get attached keys, in any branch. */
function placesOf(map: ShardMap, op: Op, into = new Set<ShardDescriptor>()): ReadonlySet<ShardDescriptor> {
  if (op.kind === 'put' && op.lease !== NO_LEASE) into.add(shardOf(map, op.key))
  if (op.kind === 'txn') for (const nested of [...op.success, ...op.failure]) placesOf(map, nested, into)
  return into
}

function sharesOfLend(
  state: NodeState,
  { session, lease, home, range }: Extract<Task, { kind: 'lend' }>,
): readonly Share[] | 'later' {
  const shards = routeRanges(state.shards, [range]).map(part => part.shard)
  const borrowers = shards.map(({ group }) => group)
  if (borrowers.length === 0 || borrowers.includes(home)) return 'later'
  // The borrower may have been merged since it asked.
  const whole = { start: shards[0]!.range.start, end: shards.at(-1)!.range.end }
  const work = { kind: 'lend', session, lease, range: whole } as const
  return [home, ...borrowers].map(group => ({ group, locks: [], work }))
}

/** It will not vote before the merge has finished, and the merge cannot finish while the home locks a lease of its sessions. */
const isBeingAbsorbed = (state: NodeState, group: GroupId): boolean =>
  metaOf(state)?.merge?.right === group &&
  (state.replicas.dissolved.has(group) || state.transactions.silent.has(group))

function sharesOfRevoke(
  state: NodeState,
  { lease, home }: Extract<Task, { kind: 'revoke' }>,
): readonly Share[] | 'later' {
  const group = state.groups.get(home)
  const shard = group === undefined ? null : shardOfGroup(group)
  const ranges = shard?.leases.get(lease)?.elsewhere ?? []
  const parts = routeRanges(state.shards, ranges)
  if (parts.length === 0 || parts.some(part => part.shard.group === home)) return 'later'
  if (parts.some(part => isBeingAbsorbed(state, part.shard.group))) return 'later'
  const work = { kind: 'revoke', lease, ranges } as const
  return [
    { group: home, locks: [], work },
    ...parts.map(part => ({ group: part.shard.group, locks: part.ranges, work })),
  ]
}

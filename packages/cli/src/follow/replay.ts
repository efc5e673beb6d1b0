import { pb, type Init } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { probe, revisionOf } from './cluster.js'
import { diverged, hasCode, START_OVER, TryAgain } from './failures.js'
import type { Change } from './history.js'
import { isPut, joinedOps, opOf, revokedLease } from './largeChange.js'
import { forScans } from './side.js'

/** etcd's default for --max-txn-ops. */
const OPS_MAX = 128
const BYTES_MAX = 1024 * 1024

export const isLarge = ({ events, bytes }: Change): boolean => events.length >= OPS_MAX || bytes > BYTES_MAX

/**
 * Repeats the first of these changes in the destination, each as exactly one write, and returns how many. The destination
 * must be at the revision before the first, and have their leases.
 *
 * Several writes are under way at once. Each one also reads at the revision before its own, so one that overtakes another
 * fails without effect.
 */
export async function replay(destination: Connection, changes: readonly Change[]): Promise<number> {
  if (isLarge(changes[0]!)) {
    await replayLarge(destination, changes[0]!)
    return 1
  }
  const results = await Promise.allSettled(
    firstSmall(changes).map(change =>
      write(destination, change, [{ request_range: probe(change.revision - 1) }, ...change.events.map(opOf)]),
    ),
  )
  for (const result of results)
    if (result.status === 'rejected' && !hasCode(result.reason, 'ERR_KV_FUTURE_REVISION')) throw result.reason
  const failed = results.findIndex(({ status }) => status === 'rejected')
  if (failed === 0) throw new TryAgain('the destination went back to an earlier revision')
  return failed < 0 ? results.length : failed
}

function firstSmall(changes: readonly Change[]): readonly Change[] {
  let bytes = 0
  const end = changes.findIndex(change => isLarge(change) || (bytes += change.bytes) > BYTES_MAX)
  return end < 0 ? changes : changes.slice(0, end)
}

async function replayLarge(destination: Connection, change: Change): Promise<void> {
  const ID = await revokedLease(destination, change)
  if (ID === null) return write(destination, change, await joinedOps(forScans(destination), change))
  await destination.call('etcdserverpb.Lease/LeaseRevoke', { ID })
  checkRevision(change, await revisionOf(destination))
}

async function write(
  destination: Connection,
  change: Change,
  success: readonly Init<pb.RequestOp>[],
): Promise<void> {
  // The read in the other branch tells a write that came too early from one that came twice.
  const failure = [{ request_range: probe(change.revision - 1) }]
  const { succeeded, header } = await destination
    .call('etcdserverpb.KV/Txn', { compare: notYetApplied(change), success, failure })
    .catch((error: unknown) => {
      throw explained(error, change)
    })
  if (!succeeded && header!.revision >= change.revision)
    throw new TryAgain(`the destination already has a revision ${change.revision}`)
  checkRevision(change, header!.revision)
}

/** Keeps a write that timed out and arrives late from being applied a second time. */
function notYetApplied({ revision, events }: Change): Init<pb.Compare>[] {
  const { key, version } = events[0]!.kv!
  const { MOD, VERSION } = pb.CompareCompareTarget
  const { EQUAL, GREATER, LESS } = pb.CompareCompareResult
  return [
    { key, target: MOD, result: LESS, mod_revision: revision },
    isPut(events[0]!)
      ? { key, target: VERSION, result: EQUAL, version: version - 1 }
      : { key, target: VERSION, result: GREATER, version: 0 },
  ]
}

function checkRevision({ revision }: Change, reached: number): void {
  if (reached !== revision) throw diverged(`after copying revision ${revision}, it is at revision ${reached}`)
}

function explained(error: unknown, { revision }: Change): unknown {
  // If the follower gave up, leases would expire in the destination before the limit has been raised.
  const tooLarge = (flag: string): Error =>
    new TryAgain(
      `revision ${revision} is too large for the destination. Restart its members with a higher ${flag}.`,
    )
  if (hasCode(error, 'ERR_KV_TOO_MANY_OPS')) return tooLarge('--max-txn-ops')
  if (hasCode(error, 'ERR_KV_REQUEST_TOO_LARGE')) return tooLarge('--max-request-bytes')
  if (hasCode(error, 'ERR_KV_DUPLICATE_KEY'))
    return new Error(
      `revision ${revision} changes one key twice, which the destination refuses. ${START_OVER}`,
    )
  return error
}

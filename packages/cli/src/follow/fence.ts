import type { LeaseId } from '@kvorum/model'
import { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { leasesOf, revisionOf, shardsOf } from './cluster.js'
import { TryAgain } from './failures.js'
import type { LeaseCopies } from './leaseCopies.js'

/**
 * The alarm CORRUPT is the only way in etcd's API to refuse every write, including deletions and the expiry of leases. It goes
 * through the log, so it holds on all members and survives restarts. It is raised for a member that does not exist, to tell
 * it from a real one.
 */
const MEMBER = 2379n

const { CORRUPT, NOSPACE } = pb.AlarmType
const { GET, ACTIVATE, DEACTIVATE } = pb.AlarmRequestAlarmAction
const TRIES_MAX = 20

/** The state of a source that can no longer change. */
export interface FinalState {
  readonly revision: number
  readonly leases: readonly LeaseId[]
}

const change = (source: Connection, action: number, alarm: number): Promise<pb.AlarmResponse> =>
  source.call('etcdserverpb.Maintenance/Alarm', { action, alarm, memberID: MEMBER })

export const alarmsOf = async (cluster: Connection): Promise<readonly pb.AlarmMember[]> =>
  (await cluster.call('etcdserverpb.Maintenance/Alarm', { action: GET })).alarms

export async function checkNotFenced(source: Connection): Promise<void> {
  if ((await alarmsOf(source)).some(({ memberID }) => memberID === MEMBER))
    throw new TryAgain(
      'a switch-over has stopped writes to the source. If it was interrupted and no client has moved, run kvorum alarm disarm on the source',
    )
}

export async function fence(source: Connection, copies: LeaseCopies): Promise<FinalState> {
  if ((await shardsOf(source)) !== null) return fenceKvorum(source, copies)
  const revision = await stopWrites(source)
  return { revision, leases: await leasesOf(source) }
}

export async function liftFence(source: Connection): Promise<void> {
  for (const alarm of [CORRUPT, NOSPACE]) await change(source, DEACTIVATE, alarm)
}

/** Returns the last revision. The member that confirms the alarm has applied every write before it. */
async function stopWrites(source: Connection): Promise<number> {
  const raised = await change(source, ACTIVATE, CORRUPT)
  const status = (): Promise<pb.StatusResponse> => source.call('etcdserverpb.Maintenance/Status', {})
  // The answer of etcd 3.4 has no header, but its status shows the alarm.
  const confirmed =
    raised.header ??
    (await status().then(({ header, errors }) => (errors.join().includes('CORRUPT') ? header : null)))
  const { header } = await status()
  if (header!.member_id !== confirmed?.member_id)
    throw new Error(
      'several members answer at one endpoint of the source; give the addresses of the members, not of a proxy',
    )
  return header!.revision
}

/**
 * Under CORRUPT kvorum does not list its leases. They are read under NOSPACE, which refuses new ones, and read again if keys
 * were deleted in between, as that may have been the end of a lease.
 */
async function fenceKvorum(source: Connection, copies: LeaseCopies): Promise<FinalState> {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    await change(source, ACTIVATE, NOSPACE)
    const revision = await revisionOf(source)
    const leases = await leasesOf(source)
    await copies.provide(leases)
    const isFinal = (await stopWrites(source)) === revision
    // --auto-disarm-nospace may have cleared it.
    if (isFinal && (await alarmsOf(source)).some(({ alarm }) => alarm === NOSPACE))
      return { revision, leases }
    await change(source, DEACTIVATE, CORRUPT)
  }
  throw new Error(
    'the source kept changing while its leases were read; try again when fewer keys are being deleted',
  )
}

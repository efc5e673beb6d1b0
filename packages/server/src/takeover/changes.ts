import {
  EMPTY,
  leaseId,
  LIMITS,
  MalformedError,
  nodeId,
  type ErrorCode,
  type MemberAlarm,
  type Op,
  type Result,
  type ShardCommand,
} from '@kvorum/model'
import type { AuthCommand, Requirement } from '@kvorum/placement'
import { requirementOf } from '@kvorum/placement'
import { codec, pb, toAlarmKind, toDeleteOp, toPutOp, toTxnOp } from '@kvorum/protocol'
import { hashFromEtcd } from '../auth/passwords.js'
import { grantOf } from '../rpc/auth.js'
import { SnapshotError } from '../snapshot/sourceFile.js'

/** What an entry of etcd's log does to the data, in kvorum's words. */
export type Change =
  | { readonly kind: 'nothing' }
  /** A write that etcd accepts and kvorum does not. */
  | { readonly kind: 'unsupported'; readonly code: ErrorCode }
  /** `attaches`: all keys of the lease in it have to be writable by the user. */
  | {
      readonly kind: 'shard'
      readonly command: ShardCommand
      readonly needs: Requirement
      readonly attaches: boolean
    }
  | { readonly kind: 'auth'; readonly command: AuthCommand }
  /** A user with a password, which is there as text where etcd before 3.5 wrote the entry. */
  | {
      readonly kind: 'password'
      readonly change: 'userAdd' | 'userChangePassword'
      readonly name: string
      readonly text: string
    }
  | { readonly kind: 'alarm'; readonly change: 'raise' | 'clear'; readonly alarm: MemberAlarm }

/** Who sent it, and by which users and roles it had been let pass. */
export interface Sender {
  readonly user: string
  readonly authRevision: number
}

export interface LoggedChange {
  readonly change: Change
  readonly sender: Sender
}

export const USE_SNAPSHOT = 'Start etcd again, run "etcdctl snapshot save", and restore that file instead.'

const NOTHING: Change = { kind: 'nothing' }
const NOBODY: Sender = { user: '', authRevision: 0 }

const REQUEST = codec('etcdserverpb.InternalRaftRequest')
const OLD_REQUEST = codec('etcdserverpb.Request')

/** `data` of an entry that is no change of members. Throws SnapshotError where it is nothing that is known. */
export function changeOf(data: Uint8Array, index: number): LoggedChange {
  if (data.length === 0) return { change: NOTHING, sender: NOBODY }
  const request = decoded(data)
  if (request instanceof MalformedError) {
    // The API before v3, by which members told of themselves up to 3.5.
    if (isOldRequest(data)) return { change: NOTHING, sender: NOBODY }
    throw new SnapshotError(
      `Entry ${index} of etcd's log cannot be read by kvorum (${request.message}). ${USE_SNAPSHOT}`,
    )
  }
  const change = dataChange(request) ?? authChange(request) ?? harmless(request)
  if (change === null)
    throw new SnapshotError(`Entry ${index} of etcd's log is a request of an unknown kind.`)
  const { username: user = '', auth_revision: authRevision = 0 } = request.header ?? {}
  return { change, sender: { user, authRevision } }
}

function decoded(data: Uint8Array): pb.InternalRaftRequest | MalformedError {
  try {
    return REQUEST.decode(data)
  } catch (error) {
    if (error instanceof MalformedError) return error
    throw error
  }
}

const OLD_METHODS: readonly string[] = ['POST', 'PUT', 'DELETE', 'QGET', 'SYNC']

function isOldRequest(data: Uint8Array): boolean {
  try {
    return OLD_METHODS.includes(OLD_REQUEST.decode(data).Method)
  } catch (error) {
    if (error instanceof MalformedError) return false
    throw error
  }
}

function dataChange(request: pb.InternalRaftRequest): Change | null {
  const { put, delete_range, txn, compaction, lease_grant, lease_revoke, alarm } = request
  if (put !== null) return write(toPutOp(put), put.lease !== 0n)
  if (delete_range !== null) return write(toDeleteOp(delete_range), false)
  // etcd does not look at the leases in a transaction.
  if (txn !== null) return write(toTxnOp(txn), false)
  if (compaction !== null) return shard({ kind: 'compact', revision: Math.max(0, compaction.revision) })
  if (lease_grant !== null) return leaseGrant(lease_grant)
  if (lease_revoke !== null) return shard({ kind: 'leaseRevoke', id: leaseId(lease_revoke.ID) }, true)
  return alarm === null ? null : alarmChange(alarm)
}

/** etcd logs a grant before it looks at the TTL, and has the same limit. */
const leaseGrant = ({ ID, TTL }: pb.LeaseGrantRequest): Change =>
  TTL > LIMITS.leaseTtlMax ? NOTHING : shard({ kind: 'leaseGrant', id: leaseId(ID), ttl: Math.max(0, TTL) })

const shard = (command: ShardCommand, attaches = false): Change => ({
  kind: 'shard',
  command,
  needs: { kind: 'nothing' },
  attaches,
})

function write(op: Result<Op>, attaches: boolean): Change {
  // etcd checks the form of a request before it logs it, so it has accepted this one.
  if (!op.ok) return { kind: 'unsupported', code: op.error.code }
  return {
    kind: 'shard',
    command: { kind: 'write', op: op.value },
    needs: requirementOf(op.value),
    attaches,
  }
}

function alarmChange({ action, memberID, alarm: type }: pb.AlarmRequest): Change {
  const alarm = toAlarmKind(type)
  if (alarm === null || action === pb.AlarmRequestAlarmAction.GET) return NOTHING
  const change = action === pb.AlarmRequestAlarmAction.ACTIVATE ? 'raise' : 'clear'
  return { kind: 'alarm', change, alarm: { member: nodeId(memberID), alarm } }
}

const auth = (command: AuthCommand): Change => ({ kind: 'auth', command })

function authChange(request: pb.InternalRaftRequest): Change | null {
  if (request.auth_enable !== null) return auth({ kind: 'enable' })
  if (request.auth_disable !== null) return auth({ kind: 'disable' })
  return userChange(request) ?? roleChange(request)
}

function userChange(request: pb.InternalRaftRequest): Change | null {
  const { auth_user_add, auth_user_delete, auth_user_change_password } = request
  const { auth_user_grant_role, auth_user_revoke_role } = request
  if (auth_user_add !== null) {
    if (auth_user_add.options?.no_password === true)
      return auth({ kind: 'userAdd', name: auth_user_add.name, password: EMPTY })
    return passwordChange('userAdd', auth_user_add)
  }
  if (auth_user_delete !== null) return auth({ kind: 'userDelete', name: auth_user_delete.name })
  if (auth_user_change_password !== null)
    return passwordChange('userChangePassword', auth_user_change_password)
  if (auth_user_grant_role !== null) {
    const { user: name, role } = auth_user_grant_role
    return auth({ kind: 'userGrantRole', name, role })
  }
  if (auth_user_revoke_role === null) return null
  const { name, role } = auth_user_revoke_role
  return auth({ kind: 'userRevokeRole', name, role })
}

function passwordChange(
  change: 'userAdd' | 'userChangePassword',
  { name, password, hashedPassword }: pb.AuthUserChangePasswordRequest,
): Change {
  return password !== '' && hashedPassword === ''
    ? { kind: 'password', change, name, text: password }
    : auth({ kind: change, name, password: hashFromEtcd(Buffer.from(hashedPassword, 'base64')) })
}

function roleChange(request: pb.InternalRaftRequest): Change | null {
  const { auth_role_add, auth_role_delete } = request
  const { auth_role_grant_permission, auth_role_revoke_permission } = request
  if (auth_role_add !== null) return auth({ kind: 'roleAdd', role: auth_role_add.name })
  if (auth_role_delete !== null) return auth({ kind: 'roleDelete', role: auth_role_delete.role })
  if (auth_role_grant_permission !== null) {
    const granted = grantOf(auth_role_grant_permission)
    return granted.ok ? auth(granted.value) : NOTHING
  }
  if (auth_role_revoke_permission === null) return null
  const { role, key, range_end: rangeEnd } = auth_role_revoke_permission
  return auth({ kind: 'roleRevoke', role, key, rangeEnd })
}

/** Reads, and what members say of themselves. */
const harmless = (request: pb.InternalRaftRequest): Change | null =>
  HARMLESS.some(name => request[name] !== null) ? NOTHING : null

const HARMLESS = [
  'v2',
  'range',
  'lease_checkpoint',
  'authenticate',
  'auth_status',
  'auth_user_get',
  'auth_user_list',
  'auth_role_list',
  'auth_role_get',
  'cluster_version_set',
  'cluster_member_attr_set',
  'downgrade_info_set',
  'downgrade_version_test',
] as const satisfies readonly (keyof pb.InternalRaftRequest)[]

import { isPoint, type KeyRange } from '@kvorum/model'
import { pb, type RpcName } from '@kvorum/protocol'
import { requirementFor } from './requirements.js'

/** RPCs that change something, or try to; and those that hand out everything, hashes of passwords too. */
const AUDITED: ReadonlySet<RpcName> = new Set<RpcName>([
  'etcdserverpb.KV/Put',
  'etcdserverpb.KV/DeleteRange',
  'etcdserverpb.KV/Txn',
  'etcdserverpb.KV/Compact',
  'etcdserverpb.Lease/LeaseGrant',
  'etcdserverpb.Lease/LeaseRevoke',
  'etcdserverpb.Cluster/MemberAdd',
  'etcdserverpb.Cluster/MemberRemove',
  'etcdserverpb.Cluster/MemberUpdate',
  'etcdserverpb.Cluster/MemberPromote',
  'etcdserverpb.Maintenance/Alarm',
  'etcdserverpb.Maintenance/Defragment',
  'etcdserverpb.Maintenance/MoveLeader',
  'etcdserverpb.Maintenance/Downgrade',
  'etcdserverpb.Auth/AuthEnable',
  'etcdserverpb.Auth/AuthDisable',
  'etcdserverpb.Auth/Authenticate',
  'etcdserverpb.Auth/UserAdd',
  'etcdserverpb.Auth/UserDelete',
  'etcdserverpb.Auth/UserChangePassword',
  'etcdserverpb.Auth/UserGrantRole',
  'etcdserverpb.Auth/UserRevokeRole',
  'etcdserverpb.Auth/RoleAdd',
  'etcdserverpb.Auth/RoleDelete',
  'etcdserverpb.Auth/RoleGrantPermission',
  'etcdserverpb.Auth/RoleRevokePermission',
  'v3lockpb.Lock/Lock',
  'v3lockpb.Lock/Unlock',
  'v3electionpb.Election/Campaign',
  'v3electionpb.Election/Proclaim',
  'v3electionpb.Election/Resign',
  'kvorum.v1.Sessions/Open',
  'kvorum.v1.Shard/Split',
  'kvorum.v1.Shard/Merge',
  'kvorum.v1.Shard/Move',
  'kvorum.v1.Shard/Transfer',
  'kvorum.v1.Shard/Drain',
  'etcdserverpb.Maintenance/Snapshot',
  'kvorum.v1.Past/Fetch',
])

export const isAudited = (name: RpcName): boolean => AUDITED.has(name)

/** What is written of one call. Names, never values. */
export interface AuditRecord {
  readonly time: string
  readonly user: string
  readonly remote: string
  readonly rpc: RpcName
  /** [first key, end] of what would be written; no end: one key; the end "\0": all that follow. */
  readonly keys: readonly (readonly string[])[]
  /** User, role, lease, shard or member that the call is about. */
  readonly about: Readonly<Record<string, string>>
  readonly code: string
  readonly revision: number
}

/** Fields of messages that name what a call is about, and hold nothing else. */
const NAMES = ['name', 'user', 'role', 'ID', 'lease', 'shard', 'at', 'from_id', 'to_id', 'node_id'] as const

type Fields = Readonly<Record<string, unknown>>

const nameIn = (values: Readonly<Record<string, number>>, value: number): string =>
  Object.keys(values).find(name => values[name] === value) ?? String(value)

const permission = (perm: pb.Permission | null): Fields =>
  perm === null ? {} : { ...perm, permType: nameIn(pb.PermissionType, perm.permType) }

/** What tells a call from others of its kind, where the names do not. */
const DETAILS: Partial<Record<RpcName, (message: never) => Fields>> = {
  'etcdserverpb.Cluster/MemberAdd': ({ peerURLs, isLearner }: pb.MemberAddRequest) => ({
    peerURLs: peerURLs.join(','),
    isLearner,
  }),
  'etcdserverpb.Cluster/MemberUpdate': ({ peerURLs }: pb.MemberUpdateRequest) => ({
    peerURLs: peerURLs.join(','),
  }),
  'etcdserverpb.Maintenance/Alarm': ({ action, alarm, memberID }: pb.AlarmRequest) => ({
    action: nameIn(pb.AlarmRequestAlarmAction, action),
    alarm: nameIn(pb.AlarmType, alarm),
    memberID,
  }),
  'etcdserverpb.Maintenance/MoveLeader': ({ targetID }: pb.MoveLeaderRequest) => ({ targetID }),
  'etcdserverpb.Maintenance/Downgrade': ({ action, version }: pb.DowngradeRequest) => ({
    action: nameIn(pb.DowngradeRequestDowngradeAction, action),
    version,
  }),
  'etcdserverpb.Auth/RoleGrantPermission': ({ perm }: pb.AuthRoleGrantPermissionRequest) => permission(perm),
  'etcdserverpb.Auth/RoleRevokePermission': ({ key, range_end }: pb.AuthRoleRevokePermissionRequest) => ({
    key,
    range_end,
  }),
  'kvorum.v1.Shard/Merge': ({ other }: { readonly other: number }) => ({ other }),
  'kvorum.v1.Shard/Drain': ({ undo }: { readonly undo: boolean }) => ({ undo }),
}

export function subjectOf(name: RpcName, message: unknown): Pick<AuditRecord, 'keys' | 'about'> {
  const requirement = requirementFor(name, message)
  const keys = requirement.kind === 'keys' ? requirement.writes.map(rangeText) : []
  const names = NAMES.map(field => [field, (message as Fields)[field]] as const)
  const details = Object.entries(DETAILS[name]?.(message as never) ?? {})
  const about = [...names, ...details].map(([field, value]) => [field, textOf(value)] as const)
  return { keys, about: Object.fromEntries(about.filter(([, text]) => text !== '')) }
}

/** Empty for a field that is not set. */
function textOf(value: unknown): string {
  if (typeof value === 'bigint') return value === 0n ? '' : value.toString(16)
  if (typeof value === 'number' || typeof value === 'boolean') return value ? String(value) : ''
  if (value instanceof Uint8Array) return keyText(value)
  return typeof value === 'string' ? value : ''
}

function rangeText({ start, end }: KeyRange): string[] {
  if (end === null) return [keyText(start), '\\0']
  return isPoint({ start, end }) ? [keyText(start)] : [keyText(start), keyText(end)]
}

/** Printable keys as they are, others in hexadecimal. */
function keyText(key: Uint8Array): string {
  const text = Buffer.from(key).toString('latin1')
  return /^[\x20-\x7e]*$/.test(text) ? text : `0x${Buffer.from(key).toString('hex')}`
}

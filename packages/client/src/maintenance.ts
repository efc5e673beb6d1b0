import { pb, type Init } from '@kvorum/protocol'
import { checkObject } from './arguments.js'
import { idOf } from './numbers.js'
import { oneOf } from './operations.js'

/** `noSpace`: the quota is used up, and puts are rejected. `corrupt`: a member's data differs from the others'. */
export type AlarmKind = 'noSpace' | 'corrupt'

/** An alarm raised for one member. It affects the whole cluster. */
export interface Alarm {
  readonly memberId: bigint
  /** Null for a kind of alarm that this client does not recognize. */
  readonly kind: AlarmKind | null
}

/** A hash of all versions of all keys, for comparing members. */
export interface HashKv {
  readonly memberId: bigint
  /** Equal on all members that have the same `hashRevision` and `compactRevision`. */
  readonly hash: number
  /** The latest revision in the hash; 0 from servers that do not report it (etcd before 3.6). */
  readonly hashRevision: number
  /** The compacted revision: history before it is not in the hash. 0 or below if nothing was compacted. */
  readonly compactRevision: number
}

const NUMBERS: Readonly<Record<AlarmKind, number>> = {
  noSpace: pb.AlarmType.NOSPACE,
  corrupt: pb.AlarmType.CORRUPT,
}

const kindOf = (number: number): AlarmKind | null =>
  number === NUMBERS.noSpace ? 'noSpace' : number === NUMBERS.corrupt ? 'corrupt' : null

export const LIST_ALARMS: Init<pb.AlarmRequest> = { action: pb.AlarmRequestAlarmAction.GET }

export const disarmRequest = ({ memberID, alarm }: pb.AlarmMember): Init<pb.AlarmRequest> => ({
  action: pb.AlarmRequestAlarmAction.DEACTIVATE,
  memberID,
  alarm,
})

/** Selects the given alarm, or all alarms if none is given. */
export function selectorOf(meant: Alarm | undefined): (alarm: pb.AlarmMember) => boolean {
  if (meant === undefined) return () => true
  checkObject('the alarm to clear', meant)
  const id = idOf('the memberId of an alarm', meant.memberId)
  if (meant.kind !== null) oneOf('the kind of an alarm', NUMBERS, meant.kind)
  return ({ memberID, alarm }) => memberID === id && kindOf(alarm) === meant.kind
}

export const alarmOf = ({ memberID, alarm }: pb.AlarmMember): Alarm => ({
  memberId: memberID,
  kind: kindOf(alarm),
})

export const hashKvOf = (message: pb.HashKVResponse): HashKv => ({
  memberId: message.header?.member_id ?? 0n,
  hash: message.hash,
  hashRevision: message.hash_revision,
  compactRevision: message.compact_revision,
})

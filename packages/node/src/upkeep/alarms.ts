import { META_GROUP, TRUSTED, type AlarmKind, type Guard, type MemberAlarm, type Millis } from '@kvorum/model'
import { reclaimable } from '@kvorum/machine'
import type { Alarms } from '@kvorum/placement'
import { openCall } from '../calls/calls.js'
import { proposeOwn } from '../calls/ownCommands.js'
import { settleAlarms, type Settling } from '../requests/alarmChanges.js'
import { routeCall } from '../requests/dispatch.js'
import type { SpaceRefusal } from '../requests/spaceRefusals.js'
import { leads, metaOf } from '../state/membership.js'
import { note, type Group, type NodeState, type Turn } from '../state/state.js'
import { bytesHeld, quotaLeft, ROOMY_SHARE } from '../state/shardQuota.js'

/**
 * Alarms are state of the meta group. Data shards refuse by a copy of it in their own logs, the guard: the leader
 * of a shard proposes one whenever its own differs from what the meta group says and from its quota.
 *
 *     client --> meta log --> alarms --> leader of each shard --> guard in the shard's log --> all replicas
 *                                                                      |
 *     client <-- answer, once every shard has applied the guard <------+
 */
export interface AlarmDuty {
  /** Changes that are made, and wait until the shards refuse by them. */
  waiting: Settling[]
  /** Some of them may be over. They are all checked together, once in a turn. */
  moved: boolean
  /** The quota refused something at this node, which leads: there has to be an alarm. */
  spaceRanOut: boolean
  /** Whom it refused, and who has not heard of it yet. */
  refused: SpaceRefusal[]
  /** This node asks for the same alarm no more often than this. */
  readonly askedUntil: Map<string, Millis>
}

export const createAlarmDuty = (): AlarmDuty => ({
  waiting: [],
  moved: false,
  spaceRanOut: false,
  refused: [],
  askedUntil: new Map(),
})

export const alarmsOf = (state: NodeState): Alarms | null => metaOf(state)?.alarms ?? null

/**
 * Asks the meta group to raise or clear an alarm, unless it is so already. False: the same was asked for a moment ago,
 * and may have been undone since; try again.
 */
export function changeOwnAlarm(turn: Turn, change: 'raise' | 'clear', alarm: MemberAlarm): boolean {
  const { state, now } = turn
  const alarms = alarmsOf(state)
  if (alarms === null) return false
  if (isUp(alarms, alarm) === (change === 'raise')) return true
  const name = `${change} ${alarm.alarm} ${alarm.member}`
  if (now < (state.alarms.askedUntil.get(name) ?? 0)) return false
  const due = now + state.options.electionTimeoutMs * 2
  state.alarms.askedUntil.set(name, due)
  // The node's own judgement: nobody's rights are asked.
  const request = { kind: 'alarm' as const, change, ...alarm, authority: TRUSTED }
  const call = openCall(turn, { kind: 'self' }, request, due)
  if (call !== null) routeCall(turn, call)
  return true
}

const isUp = (alarms: Alarms, { member, alarm }: MemberAlarm): boolean =>
  alarms.active.some(other => other.member === member && other.alarm === alarm)

const hasAlarm = ({ active }: Alarms, kind: AlarmKind): boolean => active.some(({ alarm }) => alarm === kind)

/** Tells the shard that this node leads what to refuse, if it does not know yet. */
function driveGuard(turn: Turn, group: Group, held: number): void {
  const { shard, installing } = group.machine
  const alarms = alarmsOf(turn.state)
  if (shard === null || installing || alarms === null || !leads(group)) return
  const guard: Guard = {
    version: alarms.version,
    quota: quotaLeft(turn.state, held, shard),
    noSpace: hasAlarm(alarms, 'noSpace'),
    corrupt: hasAlarm(alarms, 'corrupt'),
  }
  if (guard.version < shard.guard.version || isSame(guard, shard.guard)) return
  group.own.guard = proposeOwn(turn, group, group.own.guard, { kind: 'guard', guard })
}

const isSame = (a: Guard, b: Guard): boolean =>
  a.version === b.version && a.quota === b.quota && a.noSpace === b.noSpace && a.corrupt === b.corrupt

/** Tells the shard that this node leads how much its compactions have freed, once this node has removed it all. */
export function driveReclaim(turn: Turn, group: Group): void {
  const { shard, installing } = group.machine
  if (shard === null || installing || !leads(group)) return
  const freed = reclaimable(shard)
  if (freed !== null) {
    group.own.reclaim = proposeOwn(turn, group, group.own.reclaim, { kind: 'reclaim', ...freed })
  }
}

/** The meta group has applied a change of alarms. */
export function alarmsChanged(turn: Turn): void {
  const held = bytesHeld(turn.state)
  for (const group of turn.state.groups.values()) driveGuard(turn, group, held)
}

const ALARM_RAISED: Readonly<Record<AlarmKind, string>> = {
  noSpace: 'Alarm NOSPACE raised: writes that need space are refused until it is cleared',
  corrupt: 'Alarm CORRUPT raised: requests are refused until it is cleared',
}

const ALARM_CLEARED: Readonly<Record<AlarmKind, string>> = {
  noSpace: 'Alarm NOSPACE cleared',
  corrupt: 'Alarm CORRUPT cleared',
}

export function logAlarmChanges(turn: Turn, before: Alarms, after: Alarms): void {
  for (const { alarm, member } of after.active.filter(each => !isUp(before, each)))
    note(turn, 'warn', ALARM_RAISED[alarm], { member: member.toString(16) })
  for (const { alarm, member } of before.active.filter(each => !isUp(after, each)))
    note(turn, 'info', ALARM_CLEARED[alarm], { member: member.toString(16) })
}

/** Part of the duties. */
export function tendAlarms(turn: Turn, share: Iterable<Group>): void {
  const { state } = turn
  const held = bytesHeld(state)
  for (const group of share) {
    driveGuard(turn, group, held)
    driveReclaim(turn, group)
  }
  settleAlarms(turn)
  if (state.alarms.spaceRanOut) {
    const asked = changeOwnAlarm(turn, 'raise', { member: state.options.self, alarm: 'noSpace' })
    state.alarms.spaceRanOut = !asked
  }
  disarmByItself(turn)
}

/** The leader of the meta group for all, where it has all shards; else each member for itself: its own store is full. */
function disarmByItself(turn: Turn): void {
  const { options, groups, shards, roster } = turn.state
  const { autoDisarmNoSpace, quotaBytes } = options.maintenance
  const meta = groups.get(META_GROUP)
  if (!autoDisarmNoSpace || meta === undefined || !isRoomy(turn.state, quotaBytes)) return
  const judgesAll = leads(meta) && shards.shards.every(({ group }) => groups.has(group))
  for (const alarm of alarmsOf(turn.state)?.active ?? []) {
    const isOrphan = leads(meta) && roster.removed.some(id => id === alarm.member)
    const isJudged = judgesAll || isOrphan || alarm.member === options.self
    if (alarm.alarm === 'noSpace' && isJudged) changeOwnAlarm(turn, 'clear', alarm)
  }
}

function isRoomy(state: NodeState, quotaBytes: number): boolean {
  const shards = [...state.groups.values()].filter(({ range }) => range !== null)
  if (shards.some(({ machine }) => machine.shard === null)) return false
  return quotaBytes === 0 || bytesHeld(state) < quotaBytes * ROOMY_SHARE
}

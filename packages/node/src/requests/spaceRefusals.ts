import { isOfSession, type ClientResult, type Millis } from '@kvorum/model'
import { finishCall, type Call } from '../calls/calls.js'
import { awaitLeader } from '../calls/stages.js'
import { metaOf } from '../state/membership.js'
import { isQuotaBehind } from '../state/shardQuota.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { noticeNoSpace } from './guard.js'

type Refusal = Extract<ClientResult, { ok: false }>

/** A write that the quota refused. Who hears of it and looks for the reason finds the alarm: it is raised first. */
export interface SpaceRefusal {
  readonly call: Call
  readonly refusal: Refusal
  /** Without a leader of the meta group there is no alarm: the refusal waits no longer than this. */
  readonly until: Millis
}

export function refuseWrite(turn: Turn, group: Group, call: Call, refusal: Refusal): void {
  const { alarms, options } = turn.state
  if (refusal.error.code === 'noSpace' && isQuotaBehind(turn.state, group) && !isSaved(call)) {
    call.mayHaveEffect = false
    call.stamp = null
    return awaitLeader(turn, group, call)
  }
  if (!noticeNoSpace(turn, group, refusal.error.code) || hasAlarm(turn.state)) {
    finishCall(turn, call, refusal)
    return
  }
  call.mayHaveEffect = false
  alarms.refused.push({ call, refusal, until: turn.now + options.electionTimeoutMs * 2 })
}

/** A session keeps the refusal of a write that was in the log. */
const isSaved = ({ request, stage }: Call): boolean =>
  stage === 'apply' && request.kind === 'write' && isOfSession(request.command)

/** Part of the duties, and of every change of alarms. */
export function tellRefused(turn: Turn): void {
  const { alarms } = turn.state
  if (alarms.refused.length === 0) return
  const isUp = hasAlarm(turn.state)
  const isTold = ({ until }: SpaceRefusal): boolean => isUp || turn.now >= until
  const told = alarms.refused.filter(isTold)
  alarms.refused = alarms.refused.filter(each => !isTold(each))
  for (const { call, refusal } of told) finishCall(turn, call, refusal)
}

const hasAlarm = (state: NodeState): boolean =>
  metaOf(state)?.alarms.active.some(({ alarm }) => alarm === 'noSpace') ?? false

import type { Entry, GroupId, Index } from '@kvorum/model'
import { plainKind } from './encryptedEntries.js'
import { RECORD_KINDS } from './format.js'
import { createGroupLog, doubtEntries, doubtGroup, originalsGone } from './groupLog.js'
import type { DecodedRecord } from './payload.js'
import { finding } from './recoveryTable.js'
import type { Finding } from './recoveryTable.js'
import { applyEffect } from './state.js'
import type { LogState } from './state.js'

/** The log as far as it has been read again, and what it will be told to whoever starts. */
export interface Replay {
  readonly log: LogState
  /** The configurations and merges in the log of each group, ascending. */
  readonly landmarks: Map<GroupId, Entry[]>
  readonly findings: Finding[]
  /** Every group has lost something, those that were not seen yet as well. */
  allInDoubt: boolean
  /** What other members' directories looked like may be forgotten. */
  peersInDoubt: boolean
  hasPlainEntries: boolean
  damaged: Map<GroupId, string>
}

export function replayRecord(replay: Replay, record: DecodedRecord): void {
  const { effect, landmarks } = record
  if ('group' in effect && !replay.log.groups.has(effect.group)) {
    const group = createGroupLog(effect.group)
    if (replay.allInDoubt) doubtGroup(group)
    replay.log.groups.set(effect.group, group)
  }
  applyEffect(replay.log, effect)
  switch (effect.kind) {
    case 'entries':
      cutLandmarks(replay, effect.group, effect.row.first)
      addLandmarks(replay, effect.group, landmarks)
      return
    case 'moved':
      addLandmarks(replay, effect.group, landmarks)
      return
    case 'base':
      if (effect.keep) dropLandmarks(replay, effect.group, effect.base.index)
      else replay.landmarks.delete(effect.group)
      return
    case 'removed':
      replay.landmarks.delete(effect.group)
      replay.damaged.delete(effect.group)
      return
    case 'purged':
      for (const group of replay.log.groups.values()) originalsGone(group)
      return
    default:
  }
}

/** Entries replace everything from their first index on. */
function cutLandmarks(replay: Replay, group: GroupId, first: Index): void {
  const known = replay.landmarks.get(group)
  while (known !== undefined && (known.at(-1)?.index ?? -1) >= first) known.pop()
}

/** Moved entries were in the log before: what is known of them already stays. */
function addLandmarks(replay: Replay, group: GroupId, entries: readonly Entry[]): void {
  for (const entry of entries) {
    const { index, data } = entry
    const known = replay.landmarks.get(group) ?? []
    const at = known.findLastIndex(landmark => landmark.index <= index)
    if (known[at]?.index !== index) known.splice(at + 1, 0, { ...entry, data: Buffer.from(data) })
    replay.landmarks.set(group, known)
  }
}

function dropLandmarks({ landmarks }: Replay, group: GroupId, index: Index): void {
  const known = landmarks.get(group)
  if (known !== undefined)
    landmarks.set(
      group,
      known.filter(landmark => landmark.index > index),
    )
}

/** A synced record that cannot be read, but whose header can. */
export function loseRecord(
  replay: Replay,
  kind: number,
  rawGroup: number,
  file: string,
  offset: number,
): void {
  switch (plainKind(kind)) {
    case RECORD_KINDS.begin:
    case RECORD_KINDS.cover:
      replay.findings.push(finding('damagedWatermark', file, offset, ''))
      return
    case RECORD_KINDS.boot:
    case RECORD_KINDS.admitted:
    case RECORD_KINDS.level:
    case RECORD_KINDS.purged:
      replay.findings.push(finding('damagedIdentity', file, offset, ''))
      return
    case RECORD_KINDS.peer:
      replay.peersInDoubt = true
      replay.findings.push(finding('damagedIdentity', file, offset, 'what a member looked like'))
      return
    default:
      loseGroupRecord(replay, kind, rawGroup as GroupId, file, offset)
  }
}

function loseGroupRecord(replay: Replay, kind: number, id: GroupId, file: string, offset: number): void {
  const group = replay.log.groups.get(id) ?? createGroupLog(id)
  replay.log.groups.set(id, group)
  replay.damaged.set(id, `${file} is damaged at ${offset}`)
  replay.findings.push(finding('damagedRecord', file, offset, `group ${id}`))
  switch (plainKind(kind)) {
    case RECORD_KINDS.hardState:
      group.hardStateDoubt = true
      return
    case RECORD_KINDS.entries:
      doubtEntries(group)
      replay.landmarks.delete(id)
      return
    case RECORD_KINDS.base:
      doubtEntries(group)
      group.baseDoubt = true
      replay.landmarks.delete(id)
      return
    case RECORD_KINDS.moved:
      group.moveLost = true
      return
    default:
      doubtGroup(group)
      replay.landmarks.delete(id)
  }
}

/** Synced records are gone and nothing says whose they were. */
export function loseRecords(replay: Replay): void {
  replay.allInDoubt = true
  replay.peersInDoubt = true
  for (const group of replay.log.groups.values()) doubtGroup(group)
  replay.landmarks.clear()
}

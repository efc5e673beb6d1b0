import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import {
  ALL_KEYS,
  compareBytes,
  type AbsorbCommand,
  MalformedError,
  META_GROUP,
  type GroupId,
} from '@kvorum/model'
import { CorruptRecordError, loadMachine, storedGroups, type Machine } from '@kvorum/machine'
import {
  applyMetaCommand,
  decodeMetaCommand,
  loadMetaState,
  metaAuthRevision,
  type MetaState,
} from '@kvorum/placement'
import { EngineError } from '@kvorum/storage'
import { STORE } from '../foundData.js'
import { verifyMetaRows } from '../node/metaChecksum.js'
import { lacksLastStart, OLDER_LOG } from '../node/olderLog.js'
import { firstCause } from '../node/stateStore.js'
import { hasLostEnd, LOST_END } from '../node/storedPositions.js'
import type { StoppedMember } from '../offline/stoppedMember.js'
import type { StoredLog } from '../offline/storedLog.js'
import { wasRefused } from '../replacement/refusedStore.js'
import { RowWriter } from '../snapshot/rowWriter.js'
import { logAfter } from './groupLog.js'
import { Replica, type Survivor } from './replica.js'
import { byRecency } from './parts.js'

/** What the surviving members have, each with its whole log applied. */
export interface Remains {
  readonly metas: MetaState[]
  readonly replicas: Replica[]
  /** What could not be used, a sentence for each. */
  readonly warnings: string[]
}

export const isDamagedData = (error: unknown): boolean =>
  error instanceof EngineError || error instanceof CorruptRecordError || error instanceof MalformedError

export async function readRemains(members: readonly StoppedMember[]): Promise<Remains> {
  const remains: Remains = { metas: [], replicas: [], warnings: [] }
  for (const member of members)
    await unlessDamaged(remains, `The state store of ${member.directory}`, () => readMember(member, remains))
  return remains
}

async function unlessDamaged({ warnings }: Remains, what: string, work: () => Promise<void>): Promise<void> {
  try {
    await work()
  } catch (error) {
    if (!isDamagedData(error)) throw error
    warnings.push(`${what} is damaged, and was left out: ${firstCause(error)}`)
  }
}

async function readMember(member: StoppedMember, remains: Remains): Promise<void> {
  const { directory, log } = member
  const engine = await member.openState()
  const rows = new RowWriter(engine)
  const survivor: Survivor = { directory, node: log.log.identity.nodeId as Survivor['node'], rows }
  let isAlone = false
  await unlessDamaged(remains, `The list of members and users in ${directory}`, async () => {
    const meta = await readMeta(rows, log)
    if (meta !== null) remains.metas.push(meta)
    isAlone = meta?.nodes.length === 1
  })
  const outdated = await whyOutdated(member, engine, isAlone)
  if (outdated !== null) remains.warnings.push(`${directory}: ${outdated}`)
  const waiting = new Map<GroupId, Replica>()
  for (const group of await rows.run(storedGroups()))
    await unlessDamaged(remains, `Shard ${group} in ${directory}`, async () => {
      const shard = await rows.run(loadMachine({ group, range: ALL_KEYS, checksum: crc32 }))
      if (shard !== null && !shard.installing) waiting.set(group, new Replica(survivor, shard))
    })
  // From left to right: a shard is made, and absorbed, by one with lower keys.
  while (waiting.size > 0) {
    const next = [...waiting.values()].reduce((a, b) =>
      compareBytes(a.shard.range.start, b.shard.range.start) <= 0 ? a : b,
    )
    await replay(next, { log, waiting, remains, isOutdated: outdated !== null })
  }
}

/** Why the member may have acknowledged writes that are not in this directory; null: nothing suggests it. */
async function whyOutdated(
  { directory, log }: StoppedMember,
  engine: Awaited<ReturnType<StoppedMember['openState']>>,
  isAlone: boolean,
): Promise<string | null> {
  if (wasRefused(directory) || wasRefused(join(directory, STORE))) return OLD_COPY
  if (lacksLastStart(log, engine.found?.lastStart ?? null)) return OLDER_LOG
  return isAlone && (await hasLostEnd(need => engine.fetch(need), log.groups)) ? LOST_END : null
}

const OLD_COPY = 'It was found to be an old copy at an earlier start, and may be missing acknowledged writes.'

interface Replaying {
  readonly log: StoredLog
  /** Replicas of one survivor whose logs are still to be applied. */
  readonly waiting: Map<GroupId, Replica>
  readonly remains: Remains
  /** The log is intact, but the member had a later one. */
  readonly isOutdated: boolean
}

async function replay(replica: Replica, replaying: Replaying): Promise<void> {
  const { log, waiting, remains } = replaying
  const { group, shard, survivor } = replica
  const where = `${group} in ${survivor.directory}`
  waiting.delete(group)
  await unlessDamaged(remains, `Shard ${where}`, async () => {
    const isThrough = await replica.replay(
      logAfter(log, group, { index: shard.applied, term: shard.appliedTerm }),
      {
        add: half => void waiting.set(half.group, waiting.get(half.group) ?? half),
        take: (command, isCommitted) => takeFrozen(command, isCommitted, replaying),
      },
    )
    // Only its entry could finish a command that is half written.
    const isUsable = shard.applying === 0
    if (isUsable) remains.replicas.push(replica)
    const used = isUsable ? 'Only what the member had applied is used' : 'This replica was left out'
    if (!isThrough)
      remains.warnings.push(`Shard ${where} missed a merge. Only its writes before the merge are used.`)
    else if (!replica.hasWholeLog) remains.warnings.push(`The log of shard ${where} is damaged. ${used}.`)
    if (replaying.isOutdated) replica.hasWholeLog = false
  })
}

async function takeFrozen(
  { right, frozenBy }: AbsorbCommand,
  isCommitted: boolean,
  replaying: Replaying,
): Promise<Machine | null> {
  const replica = replaying.waiting.get(right)
  if (replica === undefined) return null
  await replay(replica, replaying)
  const { replicas } = replaying.remains
  const isBehind = byRecency(replica.shard, { applied: frozenBy.index, appliedTerm: frozenBy.term }) > 0
  if (replicas.at(-1) !== replica || isBehind) return null
  // Otherwise a better log may lack the merge, and this copy is still needed. If not, the merged shard wins by its epoch.
  if (isCommitted) replicas.pop()
  return replica.shard
}

async function readMeta(rows: RowWriter, log: StoredLog): Promise<MetaState | null> {
  await verifyMetaRows(need => rows.engine.fetch(need), log.boot?.boot ?? 0)
  const meta = await rows.run(loadMetaState())
  if (meta === null) return null
  const { entries } = logAfter(log, META_GROUP, { index: meta.applied, term: meta.appliedTerm })
  for await (const { index, term, kind, data } of entries) {
    meta.applied = index
    meta.appliedTerm = term
    if (kind === 'normal') applyMetaCommand(meta, decodeMetaCommand(data), metaAuthRevision(data))
  }
  return meta
}

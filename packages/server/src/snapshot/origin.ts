import { statSync } from 'node:fs'
import type { MetaState } from '@kvorum/placement'
import { leaseTtlMin } from '../config/config.js'
import { openEtcd } from '../takeover/etcdSource.js'
import { replayLog, type ReplayedLog } from '../takeover/replayLog.js'
import { readAlarms } from './alarmBucket.js'
import { readAuth } from './authBuckets.js'
import type { RestoreRequest } from './restore.js'
import type { RestoreKeys } from './restoreRows.js'
import { openBackup, type BackupMoment } from './backupOrigin.js'
import { LOST_LEASE_SECONDS } from './endedLeases.js'
import { CHANGES } from './etcdBuckets.js'
import { recoveryIn } from './recoveryRecord.js'
import { checkHash, mastersIn, openSource, SnapshotError, type Buckets } from './sourceFile.js'

export type { ReplayedLog }

/** What a new cluster is made of: a database, and what came after it. */
export interface Origin extends Pick<RestoreKeys, 'bumpRevision' | 'afterwards' | 'lostLeaseTtl'> {
  readonly source: Buckets
  /** What may be missing, if `kvorum recover` made it. */
  readonly recovery?: Uint8Array
  /** Users and alarms: first of the database, and as it goes on, of what came after it. */
  readonly known: () => Pick<MetaState, 'auth' | 'alarms'>
  /** Null: there was no log. */
  readonly replayed: () => ReplayedLog | null
  /** Throws SnapshotError where it is not what it was when it was opened. */
  readonly check: () => void
  readonly close: () => Promise<void>
}

/** The entry that stands for a database by itself. */
export const FIRST = { index: 1, term: 1 }

/** Throws SnapshotError. */
export const openOrigin = (request: RestoreRequest): Promise<Origin> =>
  request.backup !== undefined
    ? openMoment(request, request.backup)
    : statSync(request.file, { throwIfNoEntry: false })?.isDirectory() === true
      ? openDirectory(request)
      : openFile(request)

/** Clients may have seen revisions that only the lost members had. */
const RECOVERY_BUMP = 1_000_000_000

async function openMoment(
  { config: { encryptionKeyFile }, bumpRevision }: RestoreRequest,
  moment: BackupMoment,
): Promise<Origin> {
  const source = await openBackup(moment, await mastersIn(encryptionKeyFile))
  return orClose(source.close, async () =>
    alone({ source, bumpRevision, lostLeaseTtl: LOST_LEASE_SECONDS, close: source.close }),
  )
}

async function openFile({ file, skipHashCheck, bumpRevision, config }: RestoreRequest): Promise<Origin> {
  const source = await openSource(file, config.encryptionKeyFile)
  const close = (): Promise<void> => source.handle.close()
  return orClose(close, async () => {
    if (!skipHashCheck) await checkHash(source)
    if (source.buckets.some(({ name }) => name.toString() === CHANGES))
      throw new SnapshotError(
        `${file} has only the changes since another file of a backup. Restore them together, with "kvorum backup restore".`,
      )
    const recovery = await recoveryIn(source)
    if (recovery === null) return alone({ source, bumpRevision, close })
    const bump = bumpRevision > 0 ? bumpRevision : RECOVERY_BUMP
    return alone({ source, recovery, bumpRevision: bump, lostLeaseTtl: LOST_LEASE_SECONDS, close })
  })
}

/** Nothing came after it. */
async function alone(
  origin: Pick<Origin, 'source' | 'recovery' | 'bumpRevision' | 'lostLeaseTtl' | 'close'>,
): Promise<Origin> {
  const known = await knownOf(origin.source)
  return {
    ...origin,
    afterwards: null,
    known: () => known,
    replayed: () => null,
    check: () => undefined,
  }
}

async function openDirectory(request: RestoreRequest): Promise<Origin> {
  const etcd = await openEtcd(request.file, request.logFolder ?? '')
  return orClose(etcd.close, async () => {
    const plan = {
      leaseTtlMin: leaseTtlMin(request.config),
      bumpRevision: request.bumpRevision,
      committedOnly: request.committedOnly === true,
    }
    let known = await knownOf(etcd.source)
    let replayed: ReplayedLog | null = null
    return {
      source: etcd.source,
      // Counted from the end of the log.
      bumpRevision: 0,
      afterwards: async restored => {
        ;({ known, replayed } = await replayLog(etcd, { ...restored, ...known }, plan))
      },
      known: () => known,
      replayed: () => replayed,
      check: etcd.checkUnchanged,
      close: etcd.close,
    }
  })
}

const knownOf = async (source: Buckets): Promise<Pick<MetaState, 'auth' | 'alarms'>> => ({
  auth: await readAuth(source),
  alarms: await readAlarms(source),
})

async function orClose<Value>(close: () => Promise<void>, work: () => Promise<Value>): Promise<Value> {
  try {
    return await work()
  } catch (error) {
    await close()
    throw error
  }
}

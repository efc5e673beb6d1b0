import { randomBytes } from 'node:crypto'
import { mkdir, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import {
  assert,
  groupId,
  incarnation,
  MalformedError,
  NO_REPLICA,
  type Index,
  type StoreWrite,
  type Term,
} from '@kvorum/model'
import { BackupError } from '@kvorum/backup'
import type { Machine } from '@kvorum/machine'
import { votersOf } from '@kvorum/node'
import { createMetaState, EMPTY_AUTH, metaWrites, type MetaState } from '@kvorum/placement'
import { encodeConfig } from '@kvorum/raft'
import {
  BboltError,
  createStore,
  FileDisk,
  type DiskCipher,
  EncryptedEngine,
  type Engine,
  LevelEngine,
  makeDurably,
  syncDirectory,
} from '@kvorum/storage'
import type { ServerConfig } from '../config/config.js'
import { prepareDataDirectory } from '../dataDirectory.js'
import { agreeOnSelf } from '../founding/ownEntry.js'
import { recordFounding } from '../founding/record.js'
import { SYSTEM_NAMES } from '../founding/names.js'
import { findData, RESTORING, STORE } from '../foundData.js'
import { SILENT } from '../logging.js'
import { bootstrapOf } from '../node/bootstrap.js'
import { nodeSetup, type NodeSetup } from '../wiring.js'
import { openDataKeys } from '../encryption/dataKeys.js'
import { ENCRYPTED_LEVEL } from '../encryption/encryptLog.js'
import { logOfDatabase } from '../takeover/etcdDirectory.js'
import { guardOf } from './alarmBucket.js'
import type { BackupMoment } from './backupOrigin.js'
import { FIRST, openOrigin, type Origin, type ReplayedLog } from './origin.js'
import { rememberSplits } from './pendingSplits.js'
import { keepRecovery } from './recoveryRecord.js'
import { restoreRows } from './restoreRows.js'
import { SnapshotError } from './sourceFile.js'

/**
 * Makes a data directory for one member of a new cluster from a snapshot file, or from the data directory of an etcd. Run
 * with the same one and the same settings for each member, it gives each the same state:
 *
 *     file --> <data-dir>/restoring/{state,log}, synced --> renamed to <data-dir>/store-0
 *
 * A server does not start on a directory in which something is being restored.
 */
export interface RestoreRequest {
  /** For people, where there is a `backup`. */
  readonly file: string
  /** A backup of many files; absent: `file` is all there is. */
  readonly backup?: BackupMoment
  readonly config: ServerConfig
  /** Where the new cluster cuts its shard when it has started. */
  readonly splitKeys?: readonly string[]
  readonly skipHashCheck: boolean
  readonly bumpRevision: number
  /** Where the log of an etcd is that had it elsewhere; absent: in its data directory. */
  readonly logFolder?: string
  /** Leave out the end of an etcd's log that its member did not know to be committed. */
  readonly committedOnly?: boolean
  /** Told how many versions of keys have been restored since it was told last. */
  readonly told?: (versions: number) => void
}

export interface Restored {
  readonly revision: number
  readonly compactRevision: number
  readonly leases: number
  /** Of an etcd's data directory: what became of its log. */
  readonly log?: ReplayedLog
  /** Of an etcd's database by itself: the folder of the log that would have gone with it. */
  readonly logBeside?: string
}

/** Throws SnapshotError with a sentence where the file or the directory cannot be taken. */
export async function restoreSnapshot(given: RestoreRequest): Promise<Restored> {
  const config = await agreeOnSelf(given.config, SYSTEM_NAMES)
  if (!config.ok) throw new SnapshotError(config.reason)
  const request = { ...given, config: config.value }
  try {
    const origin = await openOrigin(request)
    try {
      return await restoreFrom(origin, request)
    } finally {
      await origin.close()
    }
  } catch (error) {
    if (error instanceof BackupError) throw new SnapshotError(error.message)
    if (error instanceof BboltError || error instanceof MalformedError)
      throw new SnapshotError(`${request.file} is damaged: ${error.message}.`)
    if ((error as NodeJS.ErrnoException).code === 'ENOSPC')
      throw new SnapshotError(`The disk is full: there is no space for ${request.config.dataDir}.`)
    throw error
  }
}

async function restoreFrom(
  origin: Origin,
  { file, config, splitKeys = [], told }: RestoreRequest,
): Promise<Restored> {
  await claimDirectory(config.dataDir)
  const restored = await build(
    origin,
    nodeSetup(config, SILENT, () => undefined),
    told,
  )
  origin.check()
  await rememberSplits(join(config.dataDir, RESTORING), splitKeys)
  if (origin.recovery !== undefined) await keepRecovery(join(config.dataDir, RESTORING), origin.recovery)
  await syncDirectory(join(config.dataDir, RESTORING))
  await rename(join(config.dataDir, RESTORING), join(config.dataDir, STORE))
  await syncDirectory(config.dataDir)
  const log = origin.replayed()
  if (log !== null) return { ...restored, log }
  const logBeside = logOfDatabase(file)
  return logBeside === null ? restored : { ...restored, logBeside }
}

async function claimDirectory(path: string): Promise<void> {
  if (!isFree(path))
    throw new SnapshotError(`The data directory ${path} is not empty. Use an empty or new directory.`)
  await makeDurably(path, () => {
    const prepared = prepareDataDirectory(path)
    if (!prepared.ok) throw new SnapshotError(prepared.reason)
  })
  await mkdir(join(path, RESTORING), { mode: 0o700 })
}

/** Not there, or without anything that anybody could miss. */
function isFree(path: string): boolean {
  try {
    return findData(path).kind === 'nothing'
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return true
    throw new SnapshotError(`The data directory ${path} cannot be used (${code}).`)
  }
}

async function build(origin: Origin, setup: NodeSetup, told: RestoreRequest['told']): Promise<Restored> {
  const { source, bumpRevision, afterwards, lostLeaseTtl } = origin
  const { auth, alarms } = origin.known()
  const { nodes, metaConfig, shards, replicas = 0, oracle = false } = bootstrapOf(setup)
  const shard = shards[0]
  assert(shard !== undefined && shards.length === 1, () => 'a snapshot is restored into one data shard')
  const metaOf = (machine: Machine): MetaState =>
    Object.assign(createMetaState(nodes, shards, { replicas, members: metaConfig.replicas }), {
      ...origin.known(),
      applied: machine.applied,
      appliedTerm: machine.appliedTerm,
      config: encodeConfig(metaConfig),
      configIndex: machine.applied,
      ...(oracle ? { ceiling: machine.revision, compacted: machine.compactRevision } : {}),
    })
  const rowsOf = (machine: Machine): readonly StoreWrite[] => metaWrites(metaOf(machine), EMPTY_AUTH)
  const directory = join(setup.config.dataDir, RESTORING)
  const cipher = await cipherOf(directory, setup)
  const [stateDirectory, logDirectory] = [join(directory, 'state'), join(directory, 'log')]
  for (const path of [stateDirectory, logDirectory]) await mkdir(path, { mode: 0o700 })
  // Also where another member has the shard: what is in the file is checked, and the newest revision is known.
  const isHere = shard.replicas.some(({ node }) => node === setup.self)
  const shardDirectory = isHere ? stateDirectory : join(directory, 'elsewhere')
  const machine = await withEngine(shardDirectory, cipher, engine =>
    restoreRows(source, engine, {
      shard: {
        group: shard.group,
        range: shard.range,
        epoch: shard.epoch,
        ...(alarms.active.length > 0 ? { guard: guardOf(alarms) } : {}),
        ...(auth.fence > 0 ? { authFence: { revision: auth.fence, enabled: auth.enabled } } : {}),
      },
      bumpRevision,
      lostLeaseTtl,
      at: { ...FIRST, config: encodeConfig(votersOf(shard.replicas)) },
      afterwards,
      told,
      oracle,
      others: rowsOf,
    }),
  )
  if (!isHere) {
    await rm(shardDirectory, { recursive: true })
    await withEngine(stateDirectory, cipher, engine => engine.batch(rowsOf(machine), { sync: true }))
  }
  const groups = isHere ? [groupId(0), shard.group] : [groupId(0)]
  await writeLog(setup, logDirectory, { index: machine.applied, term: machine.appliedTerm }, groups, cipher)
  await recordFounding(directory, setup.config)
  for (const path of [stateDirectory, logDirectory]) await syncDirectory(path)
  const { revision, compactRevision, leases } = machine
  return { revision, compactRevision, leases: leases.size }
}

/** What is restored is encrypted from the start, where it shall be. */
async function cipherOf(directory: string, { config, logger }: NodeSetup): Promise<DiskCipher | null> {
  const keys = await openDataKeys(directory, config, logger)
  await keys?.save()
  keys?.close()
  return keys?.cipher ?? null
}

async function withEngine<Value>(
  path: string,
  cipher: DiskCipher | null,
  work: (engine: Engine) => Promise<Value>,
): Promise<Value> {
  const level = await LevelEngine.open(path)
  const engine = cipher === null ? level : await EncryptedEngine.open(level, cipher)
  try {
    return await work(engine)
  } finally {
    await engine.close()
  }
}

/** The log begins behind `base`, which stands for everything that was restored. */
async function writeLog(
  { cluster, self }: NodeSetup,
  directory: string,
  base: { readonly index: Index; readonly term: Term },
  groups: readonly ReturnType<typeof groupId>[],
  cipher: DiskCipher | null,
): Promise<void> {
  const identity = {
    clusterId: cluster,
    nodeId: self,
    incarnation: incarnation(randomBytes(8).readBigUInt64BE()),
  }
  const log = await createStore(new FileDisk(directory), identity, { cipher })
  try {
    const hardState = { term: base.term, vote: NO_REPLICA, commit: base.index }
    const persist = { hardState, entries: [], reset: { base, keep: false } }
    const written = await log.append({
      groups: groups.map(group => ({ group, persist })),
      level: cipher === null ? null : ENCRYPTED_LEVEL,
    })
    if (written === 'noSpace')
      throw new SnapshotError(`The disk is full: there is no space for ${directory}.`)
    await log.cover()
  } finally {
    await log.close()
  }
}

/** Whether a restore into this directory was begun and not finished. */
export const isRestoring = (dataDir: string): Promise<boolean> =>
  stat(join(dataDir, RESTORING)).then(
    () => true,
    () => false,
  )

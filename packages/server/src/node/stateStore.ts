import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isError, LIMITS, type KvNode } from '@kvorum/model'
import { META_ROW } from '@kvorum/placement'
import {
  checkUnused,
  EncryptedEngine,
  EngineError,
  findDamagedTable,
  isMarkedDamaged,
  LevelEngine,
  RESERVE_FILE,
  syncDirectory,
  type LevelOptions,
  type StateEngine,
} from '@kvorum/storage'
import { removeUnfinishedCopy, type StoreEncryption } from '../encryption/storeEncryption.js'
import type { Logger } from '../logging.js'
import { StartError } from '../wiring.js'
import { verifyMetaRows } from './metaChecksum.js'
import { openWithReserve, writeWithReserve } from './startRoom.js'
import { storeReserveOf } from './storeReserve.js'

/**
 * The state store of a data directory, as a start finds it. What is in it the log and the other members have as well; so
 * one that is damaged is set aside and begun anew, and the replicas are filled again:
 *
 *     <store>/state            the store; with a file DAMAGED in it once a read has found that it is
 *     <store>/state-damaged    the one that was set aside, until all replicas are whole again
 *     <store>/state-removed    one that is being removed
 *     <store>/state-rebuilt    when that happened lately, one time in milliseconds a line
 *     <store>/state.lock       locked while a store is set aside and the new one is opened
 *     <store>/reserve          see storeReserve.ts
 */
export interface StatePlaces {
  readonly state: string
  readonly log: string
  /** Files that hold room for a start: the log's, which may be on another disk, and the store's own. */
  readonly reserves: readonly string[]
  readonly aside: string
  readonly removed: string
  readonly times: string
}

export const statePlaces = (store: string): StatePlaces => ({
  state: join(store, 'state'),
  log: join(store, 'log'),
  reserves: [join(store, 'log', RESERVE_FILE), storeReserveOf(store)],
  aside: join(store, 'state-damaged'),
  removed: join(store, 'state-removed'),
  times: join(store, 'state-rebuilt'),
})

/** `lastStart`: the newest start that the log knows of. */
export async function openState(
  places: StatePlaces,
  options: Partial<LevelOptions>,
  logger: Logger,
  now: number,
  encryption: StoreEncryption | null = null,
  lastStart = 0,
): Promise<StateEngine> {
  let problem = 'found before this start'
  if (!isMarkedDamaged(places.state)) {
    try {
      const engine = await openReadable(places, options, encryption, lastStart)
      tellOfCut(engine, logger)
      return engine
    } catch (error) {
      if (!(error instanceof EngineError)) throw error
      if (!isDamage(error)) throw new StartError(error.message)
      problem = firstCause(error)
    }
  }
  const level = await whileLocked(places, async () => {
    await setAside(places, now)
    logger.error(
      { directory: places.aside, problem },
      'The state store is damaged. A new one is built from the log and the other members',
    )
    return openWithReserve(places.reserves, () => LevelEngine.open(places.state, options))
  })
  return readAs(level, encryption).catch(async (error: unknown) => {
    await level.close()
    throw error
  })
}

function tellOfCut({ found: { cut } }: StateEngine, logger: Logger): void {
  if (cut === null) return
  const what = 'The machine lost power while the state store was being written'
  logger.warn({ ...cut }, `${what}: it is reset to its last complete state, and the log is applied again`)
}

/** A large store is not verified to its end before the member serves: reads verify what they use, and scrubbing.ts the rest. */
const VERIFY_MS = 2_000

/** What a start reads before there is a node that could say what it found. */
async function openReadable(
  places: StatePlaces,
  options: Partial<LevelOptions>,
  encryption: StoreEncryption | null,
  lastStart: number,
): Promise<StateEngine> {
  const { state, reserves } = places
  // It counts only once the lock has shown that the store is ours.
  const damage = await findDamagedTable(state, AbortSignal.timeout(VERIFY_MS))
  const level = await openWithReserve(reserves, () => LevelEngine.open(state, options))
  const first = {
    gte: Buffer.of(),
    lt: Buffer.of(0xff),
    reverse: false,
    values: true,
    rowsMax: 1,
    bytesMax: 1,
  }
  try {
    if (damage !== null) throw damage
    await removeUnfinishedCopy(places)
    const engine = await readAs(level, encryption)
    await engine.fetch({ gets: [META_ROW], scans: [first] })
    await verifyMetaRows(need => engine.fetch(need), lastStart)
    return engine
  } catch (error) {
    await level.close()
    throw error
  }
}

/** What is not encrypted yet, and should be, is when this resolves. */
async function readAs(level: LevelEngine, encryption: StoreEncryption | null): Promise<StateEngine> {
  if (encryption !== null) return encryption.over(level)
  if (!(await EncryptedEngine.isIn(level))) return level
  throw new StartError('The state store is encrypted: name the file with its keys in --encryption-key-file.')
}

/** Whether the store itself says that its files are not what it wrote. */
export function isDamage(error: unknown): boolean {
  if (!isError(error)) return false
  if (error instanceof EngineError && error.code === 'corrupt') return true
  const { code } = error as NodeJS.ErrnoException
  // One of its files names another that is not there.
  const isMissing = code === 'LEVEL_IO_ERROR' && /No such file/.test(error.message)
  return code === 'LEVEL_CORRUPTION' || isMissing || isDamage(error.cause)
}

/** LevelDB's own words name the file. */
export function firstCause(error: unknown): string {
  if (!isError(error)) return String(error)
  return error.cause === undefined ? error.message : firstCause(error.cause)
}

/** For a store that is moved without being opened: the member that marked it may still be running. */
export const refuseIfInUse = (state: string): Promise<void> =>
  checkUnused(state).catch((error: unknown) => {
    throw error instanceof EngineError ? new StartError(error.message) : error
  })

/** LevelDB's files, except the one that it locks. */
const LOCK_CONTENTS = /^(CURRENT|MANIFEST-\d+|\d+\.(log|ldb))$/

/** Node.js has no file locks. This LevelDB holds no data, so a damaged one is simply emptied. */
export async function openLock(location: string): Promise<LevelEngine> {
  try {
    return await LevelEngine.open(location)
  } catch (error) {
    if (!isDamage(error)) throw error
    await checkUnused(location)
    for (const name of await readdir(location)) if (LOCK_CONTENTS.test(name)) await rm(join(location, name))
    return LevelEngine.open(location)
  }
}

/** A damaged store cannot hold its own lock. Without another, a slower start would remove the store that a faster one has opened. */
async function whileLocked<Value>(places: StatePlaces, work: () => Promise<Value>): Promise<Value> {
  const { state, reserves } = places
  // On a full disk the lock takes the reserves, and a running member still needs them.
  await refuseIfInUse(state)
  const lock = await openWithReserve(reserves, () => openLock(`${state}.lock`)).catch((error: unknown) => {
    if (!(error instanceof EngineError)) throw error
    if (error.code === 'locked') throw new StartError(`Another process uses the state store ${state}.`)
    throw new StartError(
      `The state store ${state} is damaged and could not be replaced: ${firstCause(error)}. Check that its disk is writable and not full.`,
    )
  })
  try {
    return await work()
  } finally {
    await lock.close()
  }
}

/** Where one is aside already, no replica has been whole since: it has more than what was begun after it, and stays. */
async function setAside(places: StatePlaces, now: number): Promise<void> {
  const { state, aside, removed, times } = places
  await refuseIfInUse(state)
  await removeUnfinishedCopy(places)
  const recent = (await timesIn(times)).filter(at => Math.abs(now - at) < LIMITS.repairsWithinMs)
  if (recent.length >= LIMITS.repairsMax) {
    throw new StartError(
      `The state store ${state} is damaged, as it was ${recent.length} times within a day, so it is not built again. ` +
        `Check the disk. Then remove ${times} and start this member again.`,
    )
  }
  const lines = [...recent, now].map(at => `${at}\n`).join('')
  await writeWithReserve(places.reserves, () => writeFile(times, lines, { flush: true }))
  await rm(removed, { recursive: true, force: true })
  await rename(state, existsSync(aside) ? removed : aside)
  await writeWithReserve(places.reserves, () => mkdir(state, { mode: 0o700 }))
  await syncDirectory(join(state, '..'))
  await rm(removed, { recursive: true, force: true })
}

async function timesIn(file: string): Promise<number[]> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return ''
    throw error
  })
  return text.split('\n').map(Number).filter(Boolean)
}

const LOOK_MS = 1_000

/** Removes what was set aside once nothing of it can be missed. Returns what ends the wait. */
export function tidyWhenWhole({ aside, removed }: StatePlaces, node: KvNode, logger: Logger): () => void {
  if (!existsSync(aside)) return () => undefined
  const timer = setInterval(() => {
    if (!node.status().ready) return
    clearInterval(timer)
    Promise.all([aside, removed].map(path => rm(path, { recursive: true, force: true }))).then(
      () => logger.info({ directory: aside }, 'All replicas are repaired; removing the damaged state store'),
      (error: unknown) =>
        logger.warn(
          { directory: aside, problem: String(error) },
          'The damaged state store cannot be removed',
        ),
    )
  }, LOOK_MS)
  timer.unref()
  return () => clearInterval(timer)
}

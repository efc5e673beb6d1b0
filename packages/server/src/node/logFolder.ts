import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readlinkSync,
  realpathSync,
  symlinkSync,
} from 'node:fs'
import { cp, open, readdir, rename, rm, rmdir } from 'node:fs/promises'
import { dirname, join, resolve, sep } from 'node:path'
import {
  EngineError,
  makeDirectory,
  makeDurably,
  RESERVE_FILE,
  syncDirectory,
  type LevelEngine,
} from '@kvorum/storage'
import { StartError } from '../wiring.js'
import { claimLog } from './logOwner.js'
import { markFinished, markUnfinished } from './logStrays.js'
import { openWithReserve } from './startRoom.js'
import { openLock, refuseIfInUse, statePlaces } from './stateStore.js'

/**
 * Where the log of a store is:
 *
 *     <data directory>/store-0/log                                   without --wal-dir
 *     <data directory>/store-0/log  ->  <wal directory>/log-<id>   with it
 *
 * The link is what counts once it is there: a start without the flag finds the log, too. Several members may have their
 * folders in one wal directory.
 *
 * This prepares it, for a `walDir` of '' as it was. A log that is still in the data directory stays there until `moveLog`.
 */
export async function placeLog(store: string, walDir: string): Promise<void> {
  const log = join(store, 'log')
  await finishMove(log)
  const linked = linkedFolder(log)
  if (linked === null && (walDir === '' || existsSync(log))) return
  if (linked === null) {
    mkdirSync(store, { recursive: true, mode: 0o700 })
    symlinkSync(await newFolder(walDir), log, 'junction')
    await syncDirectory(store)
  } else checkFolder(linked, walDir)
  const folder = realpathSync(log)
  await lock(folder)
  claimLog(folder, store)
}

/**
 * Moves a log that is in the data directory to where --wal-dir says, as after a restore. The caller has the lock of the
 * state store, and no file of the log open. Whether there was something to do.
 */
export async function moveLog(store: string, walDir: string): Promise<boolean> {
  const log = join(store, 'log')
  if (walDir === '' || linkedFolder(log) !== null) return false
  const folder = realpathSync(await newFolder(walDir))
  await lock(folder)
  await markUnfinished(folder)
  await copyFiles(log, folder)
  claimLog(folder, store)
  symlinkSync(folder, linkOf(log), 'junction')
  await rename(log, oldOf(log))
  // Before anything leads there: who finds the mark knows that nobody misses the copy.
  await markFinished(folder)
  await rename(linkOf(log), log)
  await syncDirectory(store)
  await rm(oldOf(log), { recursive: true })
  return true
}

/** The names that a move needs for a moment. */
const oldOf = (log: string): string => `${log}-before`
const linkOf = (log: string): string => `${log}-moved`

/**
 * After a move that was cut off, the log is whole in one place or the other: in the new one as soon as the link is there.
 * An older release knows nothing of moves: it makes an empty folder where it finds no log, and ends.
 */
async function finishMove(log: string): Promise<void> {
  if (linkedFolder(linkOf(log)) === null && !existsSync(oldOf(log))) return
  // The move may still be under way.
  await refuseIfInUse(statePlaces(dirname(log)).state)
  await rm(linkOf(log), { force: true })
  if (!existsSync(oldOf(log))) return
  if (linkedFolder(log) === null) {
    if (existsSync(log)) await removeEmpty(log)
    await rename(oldOf(log), log)
  } else if (existsSync(log)) await rm(oldOf(log), { recursive: true })
}

async function removeEmpty(log: string): Promise<void> {
  try {
    await rmdir(log)
  } catch {
    throw new StartError(`This member has two logs, ${log} and ${oldOf(log)}: move the wrong one away.`)
  }
}

async function copyFiles(from: string, to: string): Promise<void> {
  try {
    await cp(from, to, { recursive: true })
    for (const name of await readdir(to)) {
      const file = await open(join(to, name), 'r+')
      await file.sync()
      await file.close()
    }
    await syncDirectory(to)
  } catch (error) {
    await rm(to, { recursive: true })
    throw unusable(to, error)
  }
}

/** Null: there is no link. */
function linkedFolder(log: string): string | null {
  const isLink = lstatSync(log, { throwIfNoEntry: false })?.isSymbolicLink() ?? false
  return isLink ? resolve(dirname(log), readlinkSync(log)) : null
}

function checkFolder(linked: string, walDir: string): void {
  // A new log in its place would be one that has forgotten what this member promised.
  if (!existsSync(linked))
    throw new StartError(`The log of this member is in ${linked}, which does not exist: is the disk mounted?`)
  if (walDir !== '' && !isBelow(linked, walDir))
    throw new StartError(
      `The log of this member is in ${linked}, not in ${walDir}: start with --wal-dir=${dirname(linked)}.`,
    )
}

const isBelow = (path: string, directory: string): boolean =>
  existsSync(directory) && realpathSync(path).startsWith(realpathSync(directory) + sep)

async function newFolder(walDir: string): Promise<string> {
  const parent = resolve(walDir)
  try {
    await makeDurably(parent, makeDirectory)
    const folder = mkdtempSync(join(parent, 'log-'))
    await syncDirectory(parent)
    // Whoever made that may not let the server read what else is beside it.
    await syncDirectory(dirname(parent)).catch(() => undefined)
    return folder
  } catch (error) {
    throw unusable(walDir, error)
  }
}

const unusable = (path: string, error: unknown): StartError =>
  new StartError(
    `The log cannot be kept in ${path} (${(error as NodeJS.ErrnoException).code}); see --wal-dir.`,
  )

/** For as long as the process lives. */
const locks = new Map<string, LevelEngine>()

/** The lock of the data directory is not enough: a copy of it leads to the same log. */
async function lock(folder: string): Promise<void> {
  if (locks.has(folder)) return
  try {
    locks.set(folder, await openWithReserve([join(folder, RESERVE_FILE)], () => openLock(`${folder}.lock`)))
  } catch (error) {
    if (!(error instanceof EngineError)) throw error
    const isUsed = error.code === 'locked'
    throw new StartError(isUsed ? `Another process uses the log in ${folder}.` : error.message)
  }
}

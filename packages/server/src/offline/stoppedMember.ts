import { constants, existsSync, realpathSync } from 'node:fs'
import { access, cp, mkdir, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import {
  EncryptedEngine,
  EngineError,
  findDamagedTable,
  isMarkedDamaged,
  LevelEngine,
  type Engine,
  type StateEngine,
} from '@kvorum/storage'
import { withScratchFolder } from '../scratchFolder.js'
import { SnapshotError } from '../snapshot/sourceFile.js'
import { openStoredLog, storeIn, type StoredLog } from './storedLog.js'

const LOCK = 'LOCK'

/** The data directory of a member that does not run. Nothing in it is changed. */
export interface StoppedMember {
  readonly directory: string
  readonly log: StoredLog
  /** Opens a copy of the state store, once: LevelDB rewrites files when it opens them. Throws EngineError. */
  readonly openState: () => Promise<Engine & Partial<Pick<StateEngine, 'found'>>>
}

/** `work` gets the members, which cannot start meanwhile, and a folder for its own files. Throws SnapshotError. */
export const withStoppedMembers = <Value>(
  directories: readonly string[],
  keyFile: string,
  work: (members: readonly StoppedMember[], scratch: string) => Promise<Value>,
): Promise<Value> =>
  withScratchFolder('kvorum-offline-', async scratch => {
    expectDistinct(directories)
    const opened: Opened = []
    try {
      const members: StoppedMember[] = []
      for (const [at, directory] of directories.entries())
        members.push(await openMember(directory, keyFile, join(scratch, String(at)), opened))
      return await work(members, scratch)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
      throw new SnapshotError(
        `The disk is full. A copy of the data is made in ${tmpdir()}; TMPDIR names another folder.`,
      )
    } finally {
      await Promise.allSettled(opened.map(each => each.close()))
    }
  })

/** Otherwise our own lock would pass for that of a running member. */
function expectDistinct(directories: readonly string[]): void {
  const stores = directories.map(directory => realpathSync(storeIn(directory)))
  for (const [at, store] of stores.entries()) {
    const first = stores.indexOf(store)
    if (first < at)
      throw new SnapshotError(
        `${directories[first]} and ${directories[at]} are the same directory. Name it once.`,
      )
  }
}

type Opened = { close(): Promise<void> }[]

async function openMember(
  directory: string,
  keyFile: string,
  scratch: string,
  opened: Opened,
): Promise<StoppedMember> {
  const state = resolve(storeIn(directory), 'state')
  opened.push(await lock(directory, state, join(scratch, 'lock')))
  const log = await openStoredLog(directory, keyFile)
  opened.push(log.reader)
  const openState: StoppedMember['openState'] = async () => {
    if (!existsSync(state)) throw new EngineError('corrupt', 'its folder is missing')
    const copy = join(scratch, 'state')
    // Closing any handle of the lock file would release the lock.
    const filter = (path: string): boolean => basename(path) !== LOCK
    await cp(state, copy, { recursive: true, dereference: true, mode: constants.COPYFILE_FICLONE, filter })
    const damage = await findDamagedTable(copy)
    if (damage !== null) throw damage
    if (isMarkedDamaged(copy)) throw new EngineError('corrupt', 'the member found this while it was running')
    const level = await LevelEngine.open(copy)
    opened.push(level)
    if (!(await EncryptedEngine.isIn(level))) return level
    if (log.cipher === null)
      throw new SnapshotError(
        `${directory} is encrypted: name the file with its keys in --encryption-key-file.`,
      )
    return Object.assign(await EncryptedEngine.open(level, log.cipher), { found: level.found })
  }
  return { directory, log, openState }
}

/** Node.js has no file locks, so an empty LevelDB takes that of the state store. A copy may have no lock file. */
async function lock(directory: string, state: string, folder: string): Promise<LevelEngine> {
  await mkdir(folder, { recursive: true })
  await access(join(state, LOCK), constants.W_OK)
    .then(() => symlink(join(state, LOCK), join(folder, LOCK)))
    .catch(() => undefined)
  try {
    return await LevelEngine.open(folder)
  } catch (error) {
    if (!(error instanceof EngineError) || error.code !== 'locked') throw error
    throw new SnapshotError(`${directory} is in use. Stop its member first.`)
  }
}

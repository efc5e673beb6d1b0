import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { pb } from '@kvorum/protocol'
import { bucketOf, openSource, SnapshotError, type SourceFile } from '../snapshot/sourceFile.js'
import { META_KEYS } from '../snapshot/etcdBuckets.js'
import { etcdLogFiles, findEtcd, type EtcdDirectory } from './etcdDirectory.js'
import { closeLog, openLog, scanLog, type EtcdLog } from './logScan.js'
import type { LogFile } from './logRecords.js'

/** An etcd's data directory, opened: its database, and its log from there on. Nothing in it is changed. */
export interface EtcdSource {
  readonly source: SourceFile
  readonly log: EtcdLog
  /** Voters and learners of its cluster. */
  readonly members: number
  /** Throws SnapshotError where somebody has written to it meanwhile. */
  readonly checkUnchanged: () => void
  readonly close: () => Promise<void>
}

/** `logFolder`: where etcd's --wal-dir was; '': it had none. Throws SnapshotError. */
export async function openEtcd(path: string, logFolder: string): Promise<EtcdSource> {
  const found = findEtcd(path)
  if (found === null) throw new SnapshotError(`${path} is not the data directory of an etcd.`)
  const directory = logFolder === '' ? found : { ...found, log: logFolder }
  const files = filesOf(directory)
  for (const file of files) checkUnused(file)
  const before = marksOf(files)
  const parts = await openParts(directory)
  return {
    ...parts,
    members: await countMembers(parts),
    checkUnchanged: () => {
      if (marksOf(filesOf(directory)) !== before)
        throw new SnapshotError(`${path} was changed while it was read: stop its etcd and try again.`)
    },
    close: async () => {
      await closeLog(parts.files)
      await parts.source.handle.close()
    },
  }
}

function filesOf({ database, log, member }: EtcdDirectory): string[] {
  const names = etcdLogFiles(log)
  if (names.length === 0)
    throw new SnapshotError(
      `There is no log of etcd in ${log}. If that etcd ran with --wal-dir, use the same --wal-dir. ` +
        aloneHint(member),
    )
  return [database, ...names.map(name => join(log, name))]
}

/** The way out for those who have nothing better. */
const aloneHint = (member: string): string =>
  `To restore only its database, without the last changes, run "kvorum snapshot restore ` +
  `${join(member, 'snap', 'db')} --skip-hash-check".`

interface Parts {
  readonly source: SourceFile
  readonly log: EtcdLog
  readonly files: readonly LogFile[]
}

/** Where a leader had sent its database, and it had not taken the old one's place yet, it is the one that counts. */
async function openParts(directory: EtcdDirectory): Promise<Parts> {
  const own = await openWithLog(directory, directory.database, 0)
  const { snapshot } = own.log
  if (snapshot === null) return own
  await closeLog(own.files)
  await own.source.handle.close()
  const name = `${snapshot.toString(16).padStart(16, '0')}.snap.db`
  return openWithLog(directory, join(directory.member, 'snap', name), snapshot)
}

async function openWithLog(directory: EtcdDirectory, database: string, least: number): Promise<Parts> {
  const source = await openSource(database)
  let files: readonly LogFile[] = []
  try {
    const after = Math.max(least, await consistentIndexOf(source))
    files = await openLog(directory.log, after)
    return { source, files, log: await scanLog(files, after) }
  } catch (error) {
    await closeLog(files)
    await source.handle.close()
    throw error instanceof SnapshotError
      ? new SnapshotError(`${error.message} ${aloneHint(directory.member)}`)
      : error
  }
}

/** etcd applies a change of members once it knows it to be committed, and writes its database later. */
async function countMembers({ source, log }: Parts): Promise<number> {
  const ids = new Set((await bucketOf(source, 'members')).keys())
  const committed = log.entries.slice(0, Math.max(0, log.commit - log.after))
  for (const { memberChange } of committed) {
    if (memberChange === null) continue
    const id = memberChange.node_id.toString(16)
    if (memberChange.type === pb.ConfChangeType.ConfChangeRemoveNode) ids.delete(id)
    else if (memberChange.type !== pb.ConfChangeType.ConfChangeUpdateNode) ids.add(id)
  }
  return ids.size
}

/** The last entry of the log whose changes the database has. */
async function consistentIndexOf(source: SourceFile): Promise<number> {
  const value = (await bucketOf(source, 'meta')).get(META_KEYS.consistentIndex)
  return value?.length === 8 ? Number(value.readBigUInt64BE()) : 0
}

/** What changes when somebody writes. */
const marksOf = (files: readonly string[]): string =>
  files
    .map(file => {
      const { ino, size, mtimeMs } = statSync(file, { throwIfNoEntry: false }) ?? {}
      return [file, ino, size, mtimeMs].join()
    })
    .join()

/** A running etcd has its files locked. Only Linux tells; elsewhere it is seen by what it writes. */
function checkUnused(file: string): void {
  const found = statSync(file, { throwIfNoEntry: false })
  if (found === undefined) return
  const hex = (value: number): string => value.toString(16).padStart(2, '0')
  const [major, minor] = [(found.dev >> 8) & 0xfff, (found.dev & 0xff) | ((found.dev >> 12) & 0xfff00)]
  if (locks().includes(` ${hex(major)}:${hex(minor)}:${found.ino} `))
    throw new SnapshotError(`${file} is in use: stop the etcd that uses it, and try again.`)
}

function locks(): string {
  try {
    return readFileSync('/proc/locks', 'utf8')
  } catch {
    return ''
  }
}

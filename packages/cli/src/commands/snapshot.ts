import { statSync } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { utf8 } from '@kvorum/model'
import type { DirectoryStatus, RestoreRequest } from '@kvorum/server'
import { defineClientCommand, defineCommand, type Command } from '../command.js'
import { DONE, FAILED, INTERRUPTED } from '../exitStatus.js'
import { KEY_FLAG } from '../encryptionKey.js'
import { optionalCount, text, toggle, type FlagValues } from '../flag.js'
import { formatBytes } from '../format/bytes.js'
import { factsText, FORMAT_FLAG, type FileFormat } from '../format/facts.js'
import { quote } from '../format/quote.js'
import { accepted, rejected } from '../parsed.js'
import { startProgress } from '../progress.js'
import { withConnection } from '../session.js'
import { loadServer } from '../loadServer.js'
import { ownerOf } from '../ownerOf.js'
import { logLines } from '../replayedLog.js'
import { saveSnapshot, type Writer } from '../snapshotFile.js'
import type { Io } from '../io.js'

const save = defineClientCommand<typeof KEY_FLAG, { file: string; keyFile: string }>({
  name: 'snapshot save',
  usage: '<file> [flags]',
  summary: "Saves a backup in etcd's format, and verifies it.",
  details:
    'The file appears under its name when it is complete, and replaces one of that name, as with etcdctl. An encrypted one\n' +
    'can only be read by kvorum, with the same key.',
  flags: KEY_FLAG,
  rest: { least: 1, most: 1 },
  prepare: ({ rest, flags }) => accepted({ file: rest[0]!, keyFile: flags['encryption-key-file'] }),
  run: async (io, globals, { file, keyFile }) => {
    const writerOn = await encryptingWith(keyFile)
    return withConnection(io, globals, async connection => {
      const progress = startProgress(io, 'bytes')
      try {
        const told = (got: number, left: number): void =>
          progress.tell({ amount: got, share: got / Math.max(got + left, 1) })
        const { bytes, version } = await saveSnapshot(file, connection.snapshot(), told, writerOn)
        progress.clear()
        io.say(`Fetched ${formatBytes(bytes)}.`)
        io.write(`Snapshot saved at ${file}\n`)
        if (version !== '') io.write(`Server version ${version}\n`)
        return DONE
      } catch (error) {
        progress.clear()
        io.say(`Error: ${(error as Error).message}`)
        return INTERRUPTED
      }
    })
  },
})

/** Undefined: the file is as the server sends it. */
export async function encryptingWith(keyFile: string): Promise<((handle: FileHandle) => Writer) | undefined> {
  if (keyFile === '') return undefined
  const { EncryptedWriter, readKeyFile } = await loadServer()
  const keys = await readKeyFile(keyFile)
  if (!keys.ok) throw new Error(keys.reason)
  return handle => new EncryptedWriter(handle, keys.value[0]!)
}

const STATUS_FLAGS = { ...FORMAT_FLAG, ...KEY_FLAG } as const

const status = defineCommand<typeof STATUS_FLAGS, { file: string; format: FileFormat; keyFile: string }>({
  name: 'snapshot status',
  usage: '<file or data directory> [-w table]',
  summary: 'Verifies a snapshot file and prints what it contains, or identifies a data directory.',
  details:
    'Simple output for a file: hash, revision, entries, size, storage version. The hash is the same as in etcd; a\n' +
    'file of etcd 3.5 or older has no version. For the data directory of a member of kvorum: member id, cluster id,\n' +
    'starts, replicas, newest raft term, size; -w json adds the log position of each replica. For that of an etcd, the\n' +
    'same as for its database file.',
  flags: STATUS_FLAGS,
  ignoresGlobals: true,
  rest: { least: 1, most: 1 },
  prepare: ({ rest, flags }) =>
    accepted({ file: rest[0]!, format: flags['write-out'], keyFile: flags['encryption-key-file'] }),
  run: async (io, { file, format, keyFile }) => {
    const { directoryStatus, snapshotStatus } = await loadServer()
    const owner =
      statSync(file, { throwIfNoEntry: false })?.isDirectory() === true ? await ownerOf(file) : null
    if (owner === 'kvorum') {
      io.write(`${directoryText(await directoryStatus(file, keyFile), format)}\n`)
      return DONE
    }
    const { hasOnlyChanges, ...found } = await snapshotStatus(
      owner === null ? file : databaseIn(file),
      keyFile,
    )
    io.write(`${statusText(found, format)}\n`)
    if (hasOnlyChanges)
      io.say(
        `${file} has only the changes since another file of a backup. To check them together, use "kvorum backup verify".`,
      )
    return DONE
  },
})

const databaseIn = (etcd: string): string => join(etcd, 'member', 'snap', 'db')

const directoryText = (found: DirectoryStatus, format: FileFormat): string => {
  const { memberId, clusterId, starts, groups, bytes } = found
  const term = Math.max(0, ...groups.map(group => group.term))
  return factsText(format, {
    json: { ...found, memberId: memberId.toString(16), clusterId: clusterId.toString(16) },
    fields: {
      MemberID: String(memberId),
      ClusterID: String(clusterId),
      Starts: starts,
      Replicas: groups.length,
      RaftTerm: term,
      Size: bytes,
    },
    row: {
      'MEMBER ID': memberId.toString(16),
      'CLUSTER ID': clusterId.toString(16),
      STARTS: String(starts),
      REPLICAS: String(groups.length),
      'RAFT TERM': String(term),
      SIZE: formatBytes(bytes),
    },
  })
}

interface Found {
  readonly hash: number
  readonly revision: number
  readonly totalKey: number
  readonly totalSize: number
  readonly version: string
}

const statusText = (found: Found, format: FileFormat): string =>
  factsText(format, {
    json: found,
    fields: {
      Hash: found.hash,
      Revision: found.revision,
      Keys: found.totalKey,
      Size: found.totalSize,
      Version: quote(utf8(found.version)),
    },
    row: {
      HASH: found.hash.toString(16),
      REVISION: String(found.revision),
      'TOTAL KEYS': String(found.totalKey),
      'TOTAL SIZE': formatBytes(found.totalSize),
      VERSION: found.version,
    },
  })

/** What the data directory is made for. */
export const RESTORE_SETTINGS = {
  ...KEY_FLAG,
  'data-dir': text('path', 'Data directory to create; must be empty or missing. Default: <name>.kvorum.'),
  name: text('name', 'Name of this member.', 'default'),
  'initial-cluster': text('name=url,...', 'Members of the new cluster. Default: this one alone.'),
  'initial-cluster-token': text('token', 'Distinguishes this cluster from others.', 'etcd-cluster'),
  'initial-advertise-peer-urls': text('url,...', 'Peer URLs of this member.', 'http://localhost:2380'),
  replicas: text(
    'count',
    'Number of replicas of each shard, as for the servers. Default: one on every member.',
  ),
} as const

export const SPLIT_KEYS_FLAG = {
  'split-keys': text('key,...', 'Keys at which the new cluster is split into shards once it has started.'),
} as const

export const splitKeysIn = (flags: FlagValues<typeof SPLIT_KEYS_FLAG>): readonly string[] =>
  flags['split-keys']
    .split(',')
    .map(key => key.trim())
    .filter(key => key !== '')

const RESTORE_FLAGS = {
  ...RESTORE_SETTINGS,
  ...SPLIT_KEYS_FLAG,
  'wal-dir': text('path', 'For the data directory of an etcd that ran with --wal-dir: the same directory.'),
  'committed-only': toggle(
    'For the data directory of an etcd: omit log entries that it did not know to be committed.',
  ),
  'skip-hash-check': toggle('Accept a file without a hash, such as a copy of a database file.'),
  'bump-revision': optionalCount(
    'count',
    'Number to add to the revision of the file; needs --mark-compacted.',
    {
      least: 1,
      most: Number.MAX_SAFE_INTEGER / 2,
    },
  ),
  'initial-memory-map-size': text('bytes', 'Accepted for scripts that use etcdutl; has no effect.'),
  'mark-compacted': toggle('Compact the history, so that clients must start their watches again.'),
}

interface RestorePlan {
  /** A snapshot, or the data directory of an etcd. */
  readonly file: string
  readonly logFolder: string
  readonly committedOnly: boolean
  /** As the server takes them. */
  readonly settings: readonly string[]
  readonly splitKeys: readonly string[]
  readonly skipHashCheck: boolean
  readonly bumpRevision: number
}

/** As the server takes them. */
export const settingsIn = (
  flags: FlagValues<typeof RESTORE_SETTINGS>,
  given: ReadonlySet<string>,
): readonly string[] =>
  (Object.keys(RESTORE_SETTINGS) as (keyof typeof RESTORE_SETTINGS)[])
    .filter(name => given.has(name) || flags[name] !== '')
    .map(name => `--${name}=${flags[name]}`)

const restore = defineCommand<typeof RESTORE_FLAGS, RestorePlan>({
  name: 'snapshot restore',
  usage: '<file, or data directory of etcd> [flags]',
  summary:
    'Creates the data directory for one member of a new cluster, from a snapshot or from the data directory of an etcd.',
  details:
    'Run it for every member, with the same file or copies of the same directory, before you start any of them.\n' +
    'The new cluster starts with one shard, unless you pass --split-keys.\n' +
    '\n' +
    'Stop an etcd first; its directory is only read. Its log is applied to its database, including the last entries,\n' +
    'which may be acknowledged writes although this member did not know them to be committed.',
  flags: RESTORE_FLAGS,
  ignoresGlobals: true,
  rest: { least: 1, most: 1 },
  prepare: ({ rest, flags, given }) => {
    const bump = flags['bump-revision']
    if ((bump !== null) !== flags['mark-compacted'])
      return rejected('--bump-revision and --mark-compacted must be used together')
    return accepted({
      file: rest[0]!,
      logFolder: flags['wal-dir'],
      committedOnly: flags['committed-only'],
      settings: settingsIn(flags, given),
      splitKeys: splitKeysIn(flags),
      skipHashCheck: flags['skip-hash-check'],
      bumpRevision: bump ?? 0,
    })
  },
  run: (io, { settings, ...plan }) => restoreWith(io, settings, plan),
})

export async function restoreWith(
  io: Io,
  settings: readonly string[],
  plan: Omit<RestoreRequest, 'config' | 'told'>,
): Promise<number> {
  const { loadConfig, restoreSnapshot } = await loadServer()
  const loaded = loadConfig({ argv: settings, environment: {}, readFile: () => '' })
  if (loaded.kind !== 'run') {
    io.say(`Error: ${loaded.kind === 'refuse' ? loaded.reason : loaded.text}`)
    return FAILED
  }
  const { config } = loaded
  const progress = startProgress(io, 'versions of keys')
  let amount = 0
  const told = (versions: number): void => progress.tell({ amount: (amount += versions) })
  const restoring = restoreSnapshot({ ...plan, config, told }).finally(() => progress.clear())
  const { revision, leases, log, logBeside } = await restoring
  io.write(`Restored ${plan.file} into ${config.dataDir} (revision ${revision}, ${leases} leases)\n`)
  for (const line of log === undefined ? [] : logLines(log, plan.committedOnly === true))
    io.write(`${line}\n`)
  if (logBeside !== undefined)
    io.say(
      `Warning: the log of that etcd, ${logBeside}, was not applied, so the last writes may be missing. To include ` +
        'them, give the data directory instead of the file.',
    )
  return DONE
}

export const snapshotCommands: readonly Command[] = [save, status, restore]

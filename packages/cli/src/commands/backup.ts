import {
  BackupError,
  chainTo,
  fileNameOf,
  firstTime,
  isFullDue,
  flawAtEnd,
  inventoryOf,
  outdated,
  piecesIn,
  removePieces,
  retentionOf,
  revisionAt,
  Spread,
  stretchesOf,
  takeMakingRoom,
  timesAround,
  type Inventory,
  type PickTimes,
  type Piece,
  type Place,
  type RevisionTime,
} from '@kvorum/backup'
import { fetchFrom } from '../backup/fetch.js'
import { placeToRead, placeToWrite, SPREAD_FLAGS } from '../backup/places.js'
import { defineClientCommand, defineCommand, type Command } from '../command.js'
import { KEY_FLAG } from '../encryptionKey.js'
import { DONE, FAILED } from '../exitStatus.js'
import { choice, optionalCount, toggle, type Flag } from '../flag.js'
import { formatBytes } from '../format/bytes.js'
import type { Io } from '../io.js'
import { loadServer } from '../loadServer.js'
import { accepted, rejected } from '../parsed.js'
import { isRelative, moment, type Moment } from '../past/moment.js'
import { startProgress } from '../progress.js'
import { RESTORE_SETTINGS, restoreWith, settingsIn, SPLIT_KEYS_FLAG, splitKeysIn } from './snapshot.js'

/** Directories: at least one, and as many as shares. */
const DIRECTORIES = { least: 1, most: 64 }
const WEEK_MS = 604_800_000

const retention = (help: string): Flag<number | null> => ({
  kind: 'value',
  argument: 'period',
  help,
  fallback: null,
  parse: text => {
    const ms = retentionOf(text)
    return typeof ms === 'string' ? rejected(ms, FAILED) : accepted(ms)
  },
})

const TAKE_FLAGS = {
  ...SPREAD_FLAGS,
  full: toggle('Take a full backup, even if an incremental one would do.'),
  keep: retention(
    'Delete files that are not needed to go back this far, such as 30d: afterwards, or first if the disk is full.',
  ),
  ...KEY_FLAG,
} as const

const take = defineClientCommand<typeof TAKE_FLAGS, Taken>({
  name: 'backup',
  usage: '<directory...> [flags]',
  summary: 'Backs up the cluster to a directory: everything the first time, then the changes.',
  details:
    'A full backup is also taken once a week, and when the changes have outgrown the last one. If the command is\n' +
    'interrupted, run it again. With six directories and --parity 2, any four of them are enough to restore.\n\n' +
    'See also: kvorum backup list, kvorum backup verify, kvorum backup restore.',
  flags: TAKE_FLAGS,
  formats: ['simple'],
  rest: DIRECTORIES,
  prepare: ({ rest, flags }) => accepted({ paths: rest, flags }),
  run: async (io, globals, { paths, flags }) => {
    const place = await placeToWrite(io, paths, flags)
    const { backupDisguise } = await loadServer()
    const pieces = await piecesIn(place, firstTime)
    const progress = startProgress(io, 'bytes')
    const taking = takeMakingRoom(
      {
        ...{ place, now: Date.now, fetch: fetchFrom(io, globals) },
        warn: problem => io.say(`Warning: ${problem}`),
        full: flags.full || isFullDue(pieces, WEEK_MS, Date.now()),
        disguise: await backupDisguise(flags['encryption-key-file']),
        told: (got, all) => progress.tell({ amount: got, share: got / Math.max(all, 1) }),
      },
      flags.keep,
    )
    const piece = await taking.finally(() => progress.clear())
    io.write(`${lineOf(piece)}\n`)
    if (flags.keep !== null) await clear(io, place, flags.keep)
    return DONE
  },
})

interface Taken {
  readonly paths: readonly string[]
  readonly flags: {
    readonly data: number | null
    readonly parity: number | null
    readonly full: boolean
    readonly keep: number | null
    readonly 'encryption-key-file': string
  }
}

async function clear(io: Io, place: Place, keepMs: number): Promise<void> {
  const old = outdated(await piecesIn(place, firstTime), keepMs, Date.now())
  await removePieces(place, old)
  if (old.length > 0)
    io.write(
      `Removed ${old.length === 1 ? 'one file' : `${old.length} files`}, up to ${fileNameOf(old.at(-1)!)}.\n`,
    )
}

const lineOf = (piece: Piece): string => {
  const { kind, since, revision, bytes, takenAt } = piece
  const what =
    kind === 'full' ? `everything, back to revision ${Math.max(since, 1)}` : `changes since revision ${since}`
  return `${fileNameOf(piece)}  ${new Date(takenAt).toISOString()}  revision ${revision}  ${formatBytes(bytes)}  ${what}`
}

/** Warns about files that cannot be used. Throws if there is no other. */
async function contentsOf(io: Io, place: Place, pick: PickTimes = firstTime): Promise<Inventory> {
  const inventory = await inventoryOf(place, pick)
  for (const { problem } of inventory.flaws) io.say(`Warning: ${problem}`)
  if (inventory.pieces.length === 0) throw new Error(`There is no backup in ${place.name}.`)
  return inventory
}

const LIST_FLAGS = {
  'write-out': choice({ simple: 'simple', json: 'json' }, 'simple', 'Output format (also -w).'),
} as const

const list = defineCommand<typeof LIST_FLAGS, { paths: readonly string[]; isJson: boolean }>({
  name: 'backup list',
  usage: '<directory...> [flags]',
  summary: 'Prints the files of a backup, oldest first.',
  flags: LIST_FLAGS,
  ignoresGlobals: true,
  rest: DIRECTORIES,
  prepare: ({ rest, flags }) => accepted({ paths: rest, isJson: flags['write-out'] === 'json' }),
  run: async (io, { paths, isJson }) => {
    const { pieces } = await contentsOf(io, await placeToRead(io, paths))
    for (const piece of pieces) {
      const { times: _, ...facts } = piece
      const name = fileNameOf(piece)
      io.write(
        `${isJson ? JSON.stringify({ name, ...facts, takenAt: new Date(piece.takenAt) }) : lineOf(piece)}\n`,
      )
    }
    return DONE
  },
})

const VERIFY_FLAGS = {
  ...KEY_FLAG,
  repair: toggle('Rebuild lost and damaged shares of a backup that was made with --parity.'),
} as const

const verify = defineCommand<
  typeof VERIFY_FLAGS,
  { paths: readonly string[]; keyFile: string; repair: boolean }
>({
  name: 'backup verify',
  usage: '<directory...> [flags]',
  summary: 'Checks every file of a backup, and does a trial restore of its newest state.',
  details:
    'The trial restore needs space in the directory for temporary files (TMPDIR). The exit status is 1 if\n' +
    'anything is missing or damaged.',
  flags: VERIFY_FLAGS,
  ignoresGlobals: true,
  rest: DIRECTORIES,
  prepare: ({ rest, flags }) =>
    accepted({ paths: rest, keyFile: flags['encryption-key-file'], repair: flags.repair }),
  run: async (io, { paths, keyFile, repair }) => {
    const place = await placeToRead(io, paths)
    const { pieces, flaws } = await contentsOf(io, place)
    const sound = !(place instanceof Spread) || (await examined(io, place, pieces, repair))
    const progress = startProgress(io, 'bytes')
    const told = (bytes: number): void => progress.tell({ amount: (read += bytes), share: read / total })
    const total = pieces.reduce((sum, { bytes }) => sum + bytes, 1)
    let read = 0
    const { tryBackup } = await loadServer()
    const problems = await tryBackup(place, keyFile, told).finally(() => progress.clear())
    for (const problem of problems) io.say(problem)
    if (place instanceof Spread) await explainLeftovers(io, place, pieces)
    if (problems.length > 0 || flaws.length > 0 || !sound) return FAILED
    io.write(coverageOf(pieces))
    return DONE
  },
})

function coverageOf(pieces: readonly Piece[]): string {
  const stretches = stretchesOf(pieces).map(({ first, last }) => `${first} to ${last}`)
  const times = [pieces[0]!.times[0]?.time ?? pieces[0]!.takenAt, pieces.at(-1)!.takenAt].map(time =>
    new Date(time).toISOString(),
  )
  const gaps =
    stretches.length > 1
      ? 'The revisions in between are not in the backup. Back up more often, or compact later.\n'
      : ''
  return `Revisions ${stretches.join(', ')} can be restored (${times.join(' to ')}).\n${gaps}`
}

/** False: something is still wrong with the shares. A file that is beyond repair does not keep the others from it. */
async function examined(io: Io, place: Spread, pieces: readonly Piece[], repair: boolean): Promise<boolean> {
  const bad: string[] = []
  const left: string[] = []
  const look = async (examine: (mend: boolean) => Promise<readonly string[]>): Promise<void> => {
    const found = await examine(repair)
    bad.push(...found)
    left.push(...(repair && found.length > 0 ? await examine(false) : found))
  }
  await look(mend => place.examineNotes(mend))
  const hopeless: string[] = []
  for (const piece of pieces) {
    try {
      await look(mend => place.examine(fileNameOf(piece), mend))
    } catch (error) {
      if (!(error instanceof BackupError)) throw error
      hopeless.push(error.message)
    }
  }
  const rebuilt = bad.filter(line => !left.includes(line))
  for (const line of rebuilt) io.say(line)
  if (rebuilt.length > 0) io.say('These files have been rebuilt.')
  for (const line of left) io.say(line)
  if (left.length > 0) io.say(repair ? 'These files could not be rebuilt.' : 'To rebuild them, add --repair.')
  for (const line of hopeless) io.say(line)
  return hopeless.length === 0 && left.length === 0
}

/** Expired files stay in a directory that fails while they are deleted from the others. They then look like lost ones. */
async function explainLeftovers(io: Io, place: Spread, pieces: readonly Piece[]): Promise<void> {
  const directories = new Set<string>()
  for (const [at, piece] of pieces.entries()) {
    const stranded = await place.strandedIn(fileNameOf(piece))
    for (const directory of stranded) directories.add(directory)
    if (stranded.length > 0) continue
    if (at > 0 && piece.kind === 'full')
      io.say(
        `The files up to ${fileNameOf(pieces[at - 1]!)} are only in ${[...directories].join(', ')}. If they have expired, ` +
          '--keep could not delete them there; the next backup with --keep that can write there will. Later files do not need them.',
      )
    return
  }
}

/** More than a cluster writes between its last backup and its end. */
const BUMP = 1_000_000_000

const RESTORE_FLAGS = {
  at: moment('The revision or the time to go back to. Default: the newest in the backup.'),
  ...RESTORE_SETTINGS,
  ...SPLIT_KEYS_FLAG,
  'bump-revision': optionalCount('count', 'Number to add to the restored revision. Default: one billion.', {
    least: 1,
    most: 2 ** 52,
  }),
  'keep-revisions': toggle(
    'Continue at the restored revision. Safe only if no client remembers a revision of the old cluster.',
  ),
} as const

interface Restoring {
  readonly paths: readonly string[]
  readonly at: Moment | null
  readonly settings: readonly string[]
  readonly splitKeys: readonly string[]
  /** Null: the default. */
  readonly bump: number | null
}

const restore = defineCommand<typeof RESTORE_FLAGS, Restoring>({
  name: 'backup restore',
  usage: '<directory...> [--at <time>] [flags]',
  summary: 'Creates the data directory for one member of a new cluster, from any point in time in a backup.',
  details:
    'Run it for every member, with the same backup and the same --at, before you start any of them. Revisions jump by one\n' +
    'billion, so that clients never see one twice; their watches and caches start over.',
  flags: RESTORE_FLAGS,
  ignoresGlobals: true,
  rest: DIRECTORIES,
  prepare: ({ rest, flags, given }) => {
    const { at } = flags
    if (flags['keep-revisions'] && flags['bump-revision'] !== null)
      return rejected('--keep-revisions and --bump-revision cannot be combined')
    if (at?.kind === 'revision' && at.revision === 0)
      return rejected('revisions begin at 1; leave out --at to restore the newest')
    if (at !== null && isRelative(at) && flags['initial-cluster'].includes(','))
      return rejected(
        'a relative --at would give each member different data; use a date and time, or a revision',
      )
    return accepted({
      paths: rest,
      at,
      settings: settingsIn(flags, given),
      splitKeys: splitKeysIn(flags),
      bump: flags['keep-revisions'] ? 0 : flags['bump-revision'],
    })
  },
  run: async (io, { paths, at, settings, splitKeys, bump }) => {
    const place = await placeToRead(io, paths)
    const now = Date.now()
    const pick = at === null || at.kind === 'revision' ? firstTime : timesAround(at.at(now))
    const inventory = await contentsOf(io, place, pick)
    if (place instanceof Spread) await checkRivals(io, place, inventory.pieces, at === null)
    const { revision, time } = targetOf(inventory, at, now)
    chainTo(inventory.pieces, revision, time)
    io.say(
      `Restoring revision ${revision}. For other members of the same cluster, use --at=${time === 0 ? revision : new Date(time).toISOString()}`,
    )
    return restoreWith(io, settings, {
      file: paths.join(' '),
      backup: { place, revision, time },
      splitKeys,
      skipHashCheck: false,
      bumpRevision: bump ?? bumpOver(inventory.pieces.at(-1)!.revision - revision),
    })
  },
})

/** Warns where the directories disagree. Throws if the newest state is wanted, and it is in a file that would not be read. */
async function checkRivals(
  io: Io,
  place: Spread,
  pieces: readonly Piece[],
  wantsNewest: boolean,
): Promise<void> {
  const last = pieces.at(-1)!
  const rivals = await place.rivalsOf(pieces)
  for (const { problem } of rivals) io.say(`Warning: ${problem}`)
  const newer = rivals.findLast(
    ({ cluster, revision, takenAt }) =>
      cluster === last.cluster && (revision - last.revision || takenAt - last.takenAt) > 0,
  )
  if (wantsNewest && newer !== undefined)
    throw new Error(
      `${newer.directory} has a newer state than ${fileNameOf(last)} in the other directories. ` +
        `To restore it, give only the directories that have it. To restore the older one, add --at=${last.revision}`,
    )
}

/** Also jumps over the later revisions in the backup. Rounded, so that members agree even if the backup grows meanwhile. */
const bumpOver = (later: number): number => BUMP * (1 + Math.round(later / BUMP))

/** The time is 0 if a revision was asked for. */
function targetOf(inventory: Inventory, at: Moment | null, now: number): RevisionTime {
  if (at?.kind === 'revision') return { revision: at.revision, time: 0 }
  const last = inventory.pieces.at(-1)!
  if (at === null && flawAtEnd(inventory) !== undefined)
    throw new Error(
      `The newest file of the backup cannot be used. To restore the one before it, add --at=${last.revision}`,
    )
  if (at === null) return { revision: last.revision, time: last.takenAt }
  const time = at.at(now)
  return { revision: revisionAt(inventory.pieces, time), time }
}

/** A directory with the name of one of them is written with a `./`. */
export const backupCommands: readonly Command[] = [list, verify, restore, take]

import { Folder, isFileName, SHARE, Spread, SpreadFile, type Code, type Place } from '@kvorum/backup'
import { optionalCount } from '../flag.js'
import type { Io } from '../io.js'

const shares = (help: string) => optionalCount('count', help, { least: 1, most: 63 })

export const SPREAD_FLAGS = {
  data: shares('Number of directories needed to restore the backup.'),
  parity: shares('Number of directories that can be lost.'),
} as const

interface Asked {
  readonly data: number | null
  readonly parity: number | null
}

/** Where a backup is written to. Throws where the numbers do not fit. */
export async function placeToWrite(io: Io, paths: readonly string[], asked: Asked): Promise<Place> {
  checkNamed(paths)
  const code = codeOf(paths.length, asked)
  if (code !== null) return spreadToWrite(io, paths, code)
  if (paths.length > 1)
    throw new Error(
      `a backup to several directories (${paths.join(', ')}) needs --parity: how many of them may be lost`,
    )
  if (await hasShares(paths))
    throw new Error(`${paths[0]} is one of several directories of a backup. Give all of them, and --parity.`)
  return new Folder(paths[0]!)
}

/** As from a variable that is not set. Files would go to the working directory. */
function checkNamed(paths: readonly string[]): void {
  if (paths.includes(''))
    throw new Error('the name of a directory is empty; for the working directory, write ./')
}

async function spreadToWrite(io: Io, paths: readonly string[], code: Code): Promise<Spread> {
  const place = new Spread(paths, code, problem => io.say(`Warning: ${problem}`))
  for (const path of paths)
    if ((await new Folder(path).names().catch(() => [])).some(isFileName))
      throw new Error(`${path} holds a backup that was made without --parity. Use another directory.`)
  await place.examineNotes(false)
  const newest = (await place.names()).findLast(isFileName)
  const file = newest === undefined ? null : await place.open(newest).catch(() => null)
  await file?.close()
  const { data, parity } = file instanceof SpreadFile ? file.end : code
  if (data !== code.data || parity !== code.parity)
    throw new Error(
      `this backup was made with ${data + parity} directories and --parity ${parity}. Pass the same ones, or use new directories.`,
    )
  return place
}

async function hasShares(paths: readonly string[]): Promise<boolean> {
  const names = await Promise.all(paths.map(path => new Folder(path).names().catch(() => [])))
  return names.flat().some(name => name.endsWith(SHARE))
}

/** A member whose --backup-dirs were reduced to one writes whole files after its old shares. */
async function endsWithShare(path: string): Promise<boolean> {
  const names = await new Folder(path).names().catch(() => [])
  return names.findLast(name => name.endsWith(SHARE) || isFileName(name))?.endsWith(SHARE) === true
}

function codeOf(folders: number, { data, parity }: Asked): Code | null {
  if (data === null && parity === null) return null
  const code = { data: data ?? folders - parity!, parity: parity ?? folders - data! }
  if (code.data + code.parity === folders && code.data > 0 && code.parity > 0) return code
  const needed = data !== null && parity !== null ? data + parity : `at least ${(data ?? parity!) + 1}`
  throw new Error(`that many shares need ${needed} directories, not ${folders}`)
}

/** Where a backup is read: some of its directories, or the one that it has. */
export async function placeToRead(io: Io, paths: readonly string[]): Promise<Folder | Spread> {
  checkNamed(paths)
  if (paths.length === 1 && !(await endsWithShare(paths[0]!))) return new Folder(paths[0]!)
  return new Spread(paths, null, problem => io.say(`Warning: ${problem}`))
}

import { realpath } from 'node:fs/promises'
import { resolve } from 'node:path'
import { Folder, SHARE, UNFINISHED } from '../folder.js'
import { LockedError } from '../lock.js'
import {
  decodePiece,
  fileNameOf,
  isFileName,
  noteNameOf,
  numberOf,
  numberOfNote,
  type Piece,
} from '../piece.js'
import { BackupError, errorFrom, type NewFile, type Place, type Unlock } from '../place.js'
import type { ReadableFile } from '../readableFile.js'
import { BLOCKS_MAX, type Code } from './erasure.js'
import { BLOCK_BYTES, checksumOf, CRC_BYTES, encodeEnd } from './shareFormat.js'
import { openShare, SpreadFile, type Share } from './spreadFile.js'
import { sealed, SpreadWriter } from './spreadWriter.js'

const SEALED_BYTES = CRC_BYTES + BLOCK_BYTES

/**
 * A file that one directory has in place of the one that is read. If half of the directories are enough for a backup, each half
 * can get a file with the same number while the other is unavailable.
 */
export interface Rival extends Pick<Piece, 'cluster' | 'revision' | 'takenAt'> {
  readonly directory: string
  /** A sentence that names the directory and the file. */
  readonly problem: string
}

/** A backup over several directories, best on disks or machines of their own: some of them may be lost. */
export class Spread implements Place {
  readonly name: string
  /** Of new files. */
  readonly code: Code | null
  readonly #folders: readonly Folder[]
  readonly #told: (problem: string) => void

  /** `code`: null where nothing is written. `told`: a directory fails, and the others are enough. */
  constructor(paths: readonly string[], code: Code | null, told: (problem: string) => void) {
    this.name = paths.join(', ')
    this.#folders = paths.map(path => new Folder(path))
    this.code = code
    this.#told = told
    const twice = paths.find((path, at) => paths.findIndex(other => resolve(other) === resolve(path)) < at)
    if (twice !== undefined) throw new BackupError(`The directory ${twice} is given twice.`)
    if (code === null) return
    const shares = code.data + code.parity
    if (shares !== paths.length || shares > BLOCKS_MAX)
      throw new BackupError(
        `${code.data} and ${code.parity} shares need ${shares} directories (the maximum is ${BLOCKS_MAX}), but ${paths.length} were given.`,
      )
  }

  async lock(): Promise<Unlock> {
    const held: Unlock[] = []
    const unlock = async (): Promise<void> => void (await Promise.all(held.map(each => each())))
    for (const folder of this.#folders) {
      try {
        held.push(await folder.lock())
      } catch (error) {
        // A directory that fails is reported when its share is written.
        if (!(error instanceof LockedError)) continue
        await unlock()
        await this.#checkDistinct()
        throw error
      }
    }
    return unlock
  }

  /** Two shares in one directory have the same name, so one would replace the other. Links show only once the directory exists. */
  async #checkDistinct(): Promise<void> {
    const names = this.#folders.map(({ name }) => name)
    const real = await Promise.all(names.map(name => realpath(name).catch(() => name)))
    for (const [at, path] of real.entries()) {
      const first = real.indexOf(path)
      if (first < at) throw new BackupError(`${names[first]} and ${names[at]} are the same directory.`)
    }
  }

  async #storedNames(): Promise<readonly string[]> {
    return (await Promise.all(this.#folders.map(folder => folder.names().catch(() => [])))).flat()
  }

  async names(): Promise<readonly string[]> {
    const names = (await this.#storedNames()).map(name =>
      name.endsWith(SHARE) ? name.slice(0, -SHARE.length) : name,
    )
    return [...new Set(names)].toSorted()
  }

  async create(name: string, resume = false): Promise<NewFile> {
    if (this.code === null) throw new BackupError(`${this.name} was opened for reading.`)
    const stripes = resume ? await this.#stripesLeft(name) : 0
    const { results: targets, failures } = await this.#inEach(folder =>
      folder.create(name + SHARE, stripes > 0, stripes * SEALED_BYTES),
    )
    try {
      return new SpreadWriter(this.code, targets, this.#told, stripes)
    } catch (error) {
      await Promise.all(targets.map(async target => target?.leave(false)))
      throw error instanceof BackupError ? errorFrom(failures, error.message) : error
    }
  }

  /** Stripes that an interrupted attempt has left intact in every directory. */
  async #stripesLeft(name: string): Promise<number> {
    const counts = await Promise.all(
      this.#folders.map((folder, index) =>
        intactBlocks(folder, name + SHARE + UNFINISHED, index).catch(() => 0),
      ),
    )
    return Math.min(...counts)
  }

  /** A SpreadFile, or a whole file from a time when the member had only one of these directories. */
  async open(name: string): Promise<ReadableFile> {
    const found = await Promise.all(this.#folders.map(folder => shareIn(folder, name)))
    const shares = found.filter(share => share !== null)
    const whole = shares.length === 0 ? await this.#openWhole(name) : null
    if (whole !== null) return whole
    const file = new SpreadFile(name, shares)
    for (const share of shares) if (!file.shares.includes(share)) await share.file.close()
    return file
  }

  async #openWhole(name: string): Promise<ReadableFile | null> {
    for (const folder of this.#folders) {
      const file = await folder.open(name).catch(() => null)
      if (file !== null) return file
    }
    return null
  }

  async remove(name: string): Promise<void> {
    for (const folder of this.#folders) await folder.remove(name).catch(this.#leftOut)
  }

  /** An intact copy if there is one; of several, the one that most directories have. */
  async readNote(name: string): Promise<string | null> {
    const found = (await this.#copiesOf(name)).filter(text => text !== null)
    const count = (text: string): number => found.filter(each => each === text).length
    const ranked = found.toSorted((a, b) => count(b) - count(a))
    return ranked.find(isIntact) ?? ranked[0] ?? null
  }

  #copiesOf(name: string): Promise<(string | null)[]> {
    return Promise.all(this.#folders.map(folder => folder.readNote(name).catch(() => null)))
  }

  /** In the order of `pieces`. */
  async rivalsOf(pieces: readonly Piece[]): Promise<readonly Rival[]> {
    const rivals: Rival[] = []
    for (const piece of pieces) {
      for (const [at, copy] of (await this.#copiesOf(noteNameOf(piece))).entries()) {
        const other = decodePiece(copy ?? '')
        if (typeof other === 'string' || (other.takenAt === piece.takenAt && other.sha256 === piece.sha256))
          continue
        const { cluster, revision, takenAt } = other
        const directory = this.#folders[at]!.name
        const problem = `${directory} has a different ${fileNameOf(other)}, which ends at revision ${revision}.`
        rivals.push({ cluster, revision, takenAt, directory, problem })
      }
    }
    return rivals
  }

  async writeNote(name: string, text: string): Promise<void> {
    const { failures } = await this.#inEach(folder => folder.writeNote(name, text))
    if (failures.length === this.#folders.length)
      throw errorFrom(failures, `${name} cannot be written to any of ${this.name}.`)
  }

  /** The copies of notes that are missing or damaged, a line each. Throws if a directory belongs to another backup. */
  async examineNotes(mend: boolean): Promise<readonly string[]> {
    await this.#checkDistinct()
    const bad: { folder: Folder; name: string; text: string; state: string }[] = []
    // The note of a whole file lies only beside that file.
    const whole = new Set((await this.#storedNames()).filter(isFileName).map(numberOf))
    for (const name of await this.names()) {
      const text = numberOfNote(name) === null ? null : await this.readNote(name)
      if (text === null || !isIntact(text)) continue
      for (const [at, copy] of (await this.#copiesOf(name)).entries()) {
        const folder = this.#folders[at]!
        if (copy === text || (copy === null && whole.has(numberOf(name)))) continue
        if (copy !== null && isIntact(copy))
          throw new BackupError(
            `${folder.name}/${name} belongs to another backup, or was written while the other directories were unavailable. ` +
              `Use an empty directory in place of ${folder.name}, and fill it with kvorum backup verify --repair. ` +
              'Keep the old one: it may hold revisions that the others lack.',
          )
        bad.push({ folder, name, text, state: copy === null ? 'missing' : 'damaged' })
      }
    }
    if (mend)
      for (const { folder, name, text } of bad) await folder.writeNote(name, text).catch(this.#leftOut)
    return bad.map(({ folder, name, state }) => `${folder.name}/${name} is ${state}.`)
  }

  /** The directories that have a share of this file, if they are too few to restore it; otherwise none. */
  async strandedIn(name: string): Promise<readonly string[]> {
    const file = await this.open(name).catch(() => null)
    await file?.close()
    if (!(file instanceof SpreadFile)) return []
    const directories = file.shares.flatMap(share => share?.directory ?? [])
    return directories.length < file.end.data ? directories : []
  }

  /** What is wrong with the shares of a file, a line for each. `mend`: they are made anew, where they can be written. */
  async examine(name: string, mend: boolean): Promise<readonly string[]> {
    const file = await this.open(name)
    try {
      if (!(file instanceof SpreadFile)) return []
      const bad = new Set(file.shares.flatMap((share, index) => (share === null ? [index] : [])))
      for (let stripe = 0; stripe < file.stripes; stripe++)
        for (const [index, block] of (await file.blocksOf(stripe)).entries())
          if (block === null) bad.add(index)
      const numbers = [...bad].sort((a, b) => a - b)
      const empty = this.#withoutShare(file)
      const lines = numbers.map(index =>
        describe(name, file, index, file.shares[index] === null ? empty.shift() : undefined),
      )
      if (mend && numbers.length > 0) await this.#rebuild(name, file, numbers)
      return lines
    } finally {
      await file.close()
    }
  }

  async #rebuild(name: string, file: SpreadFile, bad: readonly number[]): Promise<void> {
    const folders = this.#foldersFor(name, file, bad)
    const targets = new Map<number, NewFile>()
    const each = async (work: (target: NewFile, index: number) => Promise<void>): Promise<void> => {
      for (const [index, target] of targets)
        await work(target, index).catch(async (error: unknown) => {
          this.#leftOut(error)
          targets.delete(index)
          await target.leave(false)
        })
    }
    try {
      for (const [at, folder] of folders.entries()) {
        const target = await folder.create(name + SHARE, false).catch(this.#leftOut)
        if (target !== null) targets.set(bad[at]!, target)
      }
      for (let stripe = 0; stripe < file.stripes; stripe++) {
        const blocks = file.whole(await file.blocksOf(stripe))
        await each((target, index) => target.write(sealed(blocks[index]!, stripe, index)))
      }
      await each(async (target, index) => {
        await target.write(encodeEnd({ ...file.end, index }))
        await target.finish()
      })
    } catch (error) {
      await Promise.all([...targets.values()].map(target => target.leave(false)))
      throw error
    }
  }

  /** A damaged share is replaced where it is; a lost one goes where there is none. */
  #foldersFor(name: string, file: SpreadFile, bad: readonly number[]): readonly Folder[] {
    const empty = this.#withoutShare(file)
    const lost = bad.filter(index => file.shares[index] === null)
    if (empty.length < lost.length)
      throw new BackupError(
        `To rebuild the shares of ${name}, give ${file.shares.length} directories. New ones may be empty.`,
      )
    return bad.map(index => {
      const share = file.shares[index] ?? null
      return share === null ? empty.shift()! : this.#folders.find(folder => isIn(folder, share))!
    })
  }

  #withoutShare(file: SpreadFile): Folder[] {
    return this.#folders.filter(folder => !file.shares.some(share => isIn(folder, share)))
  }

  /** A directory that fails is reported, and its result is null. */
  async #inEach<Value>(
    work: (folder: Folder) => Promise<Value>,
  ): Promise<{ readonly results: (Value | null)[]; readonly failures: readonly unknown[] }> {
    const failures: unknown[] = []
    const leftOut = (error: unknown): null => {
      failures.push(error)
      return this.#leftOut(error)
    }
    return { results: await Promise.all(this.#folders.map(folder => work(folder).catch(leftOut))), failures }
  }

  readonly #leftOut = (error: unknown): null => {
    if (!(error instanceof BackupError)) throw error
    this.#told(error.message)
    return null
  }
}

const isIn = (folder: Folder, share: Share | null): boolean => share?.directory === folder.name

async function shareIn(folder: Folder, name: string): Promise<Share | null> {
  const file: ReadableFile | null = await folder.open(name + SHARE).catch(() => null)
  if (file === null) return null
  const share = await openShare(folder.name, name + SHARE, file)
  if (share === null) await file.close()
  return share
}

/** `folder`: where a lost share should have been, if that directory was given. */
function describe(name: string, { shares }: SpreadFile, index: number, folder: Folder | undefined): string {
  const share = shares[index] ?? null
  if (share !== null) return `${share.path} is damaged.`
  return folder === undefined
    ? `Share ${index + 1} of ${shares.length} of ${name} is in none of these directories.`
    : `${folder.name}/${name}${SHARE} is missing, cut short or unreadable.`
}

const isIntact = (note: string): boolean => typeof decodePiece(note) !== 'string'

/** How many full blocks at the start of a file are those of the share with this index. */
async function intactBlocks(folder: Folder, name: string, index: number): Promise<number> {
  const file = await folder.open(name)
  try {
    for (let stripe = 0; ; stripe++) {
      const bytes = await file.read(stripe * SEALED_BYTES, SEALED_BYTES)
      if (
        bytes.length < SEALED_BYTES ||
        bytes.readUInt32BE() !== checksumOf(bytes.subarray(CRC_BYTES), stripe, index)
      )
        return stripe
    }
  } finally {
    await file.close()
  }
}

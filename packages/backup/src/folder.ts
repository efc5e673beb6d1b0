import { existsSync } from 'node:fs'
import { open, readdir, readFile, rename, rm, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { makeDirectory, makeDurably, syncDirectory } from '@kvorum/storage'
import { lockDirectory } from './lock.js'
import { BackupError, DiskFullError, type NewFile, type Place, type Unlock } from './place.js'
import { plainFile, type ReadableFile } from './readableFile.js'

export const UNFINISHED = '.part'
export const SHARE = '.share'

/** A backup in a directory: each of its files is a file there. */
export class Folder implements Place {
  readonly name: string

  constructor(path: string) {
    this.name = path
  }

  async lock(): Promise<Unlock> {
    try {
      await makeDurably(this.name, makeDirectory)
      return await lockDirectory(this.name)
    } catch (error) {
      throw error instanceof BackupError ? error : failed(this.name, 'written', error)
    }
  }

  /** Whole ones. None where there is no such directory. */
  async names(): Promise<readonly string[]> {
    try {
      const names = await readdir(this.name)
      return names.filter(name => !name.endsWith(UNFINISHED)).toSorted()
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return []
      throw failed(this.name, 'read', error)
    }
  }

  /** `keptMax`: what an earlier attempt has left beyond this is cut off. */
  async create(name: string, resume: boolean, keptMax = Infinity): Promise<NewFile> {
    const path = join(this.name, name)
    const part = `${path}${UNFINISHED}`
    try {
      await makeDurably(this.name, makeDirectory)
      const handle = await open(part, resume ? 'a' : 'w', 0o600)
      const { size } = await handle.stat()
      if (size > keptMax) await handle.truncate(keptMax)
      return new PartFile(handle, { part, path, folder: this.name }, Math.min(size, keptMax))
    } catch (error) {
      throw failed(part, 'written', error)
    }
  }

  async open(name: string): Promise<ReadableFile> {
    const path = join(this.name, name)
    try {
      const handle = await open(path, 'r')
      return plainFile(handle, (await handle.stat()).size)
    } catch (error) {
      if (codeOf(error) === 'ENOENT' && existsSync(path + SHARE))
        throw new BackupError(
          `${path} was made with parity, and can only be read with its other directories.`,
        )
      throw failed(path, 'read', error)
    }
  }

  /** Also its share, since a member may have had more or fewer directories when it wrote the file. */
  async remove(name: string): Promise<void> {
    for (const path of [join(this.name, name + SHARE), join(this.name, name)])
      await rm(path, { force: true }).catch((error: unknown) => {
        throw failed(path, 'removed', error)
      })
  }

  async readNote(name: string): Promise<string | null> {
    const path = join(this.name, name)
    try {
      return await readFile(path, 'utf8')
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return null
      throw failed(path, 'read', error)
    }
  }

  async writeNote(name: string, text: string): Promise<void> {
    const file = await this.create(name, false)
    try {
      await file.write(Buffer.from(text))
      await file.finish()
    } catch (error) {
      await file.leave(false)
      throw error
    }
  }
}

interface Paths {
  readonly part: string
  readonly path: string
  readonly folder: string
}

class PartFile implements NewFile {
  readonly kept: number
  readonly #handle: FileHandle
  readonly #paths: Paths

  constructor(handle: FileHandle, paths: Paths, kept: number) {
    this.#handle = handle
    this.#paths = paths
    this.kept = kept
  }

  async write(bytes: Uint8Array): Promise<void> {
    await this.#handle.writeFile(bytes).catch((error: unknown) => {
      throw failed(this.#paths.part, 'written', error)
    })
  }

  async finish(): Promise<void> {
    const { part, path, folder } = this.#paths
    try {
      await this.#handle.sync()
      await this.#handle.close()
      await rename(part, path)
      await syncDirectory(folder)
    } catch (error) {
      throw failed(path, 'written', error)
    }
  }

  async leave(keep: boolean): Promise<void> {
    await this.#handle.close().catch(() => undefined)
    // A disk that has failed may refuse this too.
    if (!keep) await rm(this.#paths.part, { force: true }).catch(() => undefined)
  }
}

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: 'it does not exist',
  ENOSPC: 'the disk is full',
  EDQUOT: 'the disk quota is used up',
  EACCES: 'permission denied',
  EROFS: 'the disk is read-only',
  EEXIST: 'it is not a directory',
  ENOTDIR: 'it is not a directory',
}

function failed(path: string, done: 'read' | 'written' | 'removed', error: unknown): BackupError {
  const code = codeOf(error) ?? String(error)
  const message = `${path} cannot be ${done}: ${REASONS[code] ?? code}.`
  return code === 'ENOSPC' || code === 'EDQUOT' ? new DiskFullError(message) : new BackupError(message)
}

import {
  closeSync,
  createReadStream,
  createWriteStream,
  existsSync,
  fstatSync,
  openSync,
  renameSync,
} from 'node:fs'
import { readdir, rename, rm, stat } from 'node:fs/promises'
import { basename, dirname, extname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { makeDirectory } from '@kvorum/storage'
import type { LogRotation } from './config/logFlags.js'

/** Opens a file to append to it, and makes its folder. */
export function openToAppend(path: string, mode = 0o644): number {
  if (!existsSync(dirname(path))) makeDirectory(dirname(path))
  return openSync(path, 'a', mode)
}

/**
 * A file of the log that is set aside when it is full, under a name with the time, as etcd does it:
 * node.log becomes node-2026-01-31T12-00-00.000.log, and .gz comes behind that once it is compressed.
 */
export class RotatedFile {
  readonly waits = true
  readonly #path: string
  readonly #rotation: LogRotation
  #fd: number
  /** Old files are gone through one rotation after the other. */
  #tidied: Promise<void> = Promise.resolve()

  constructor(path: string, rotation: LogRotation) {
    this.#path = path
    this.#rotation = rotation
    this.#fd = openToAppend(path)
  }

  get fd(): number {
    return this.#fd
  }

  /** Where the file cannot be set aside, it goes on growing: a log must never stop its server. */
  makeRoom(bytes: number): void {
    const { size, mode } = fstatSync(this.#fd)
    if (size === 0 || size + bytes <= this.#rotation.bytesMax) return
    const full = this.#fd
    const time = timeText(new Date(), this.#rotation.localTime)
    try {
      // It is not there where the last try could not open a new one.
      if (existsSync(this.#path)) renameSync(this.#path, oldName(this.#path, time))
      this.#fd = openToAppend(this.#path, mode)
    } catch {
      return
    }
    closeSync(full)
    this.#tidied = this.#tidied.then(() => tidy(this.#path, this.#rotation)).catch(() => undefined)
  }

  /** Resolves when what was set aside until now is compressed, and too old files are gone. */
  get tidied(): Promise<void> {
    return this.#tidied
  }
}

function oldName(path: string, time: string): string {
  const ending = extname(path)
  return `${path.slice(0, path.length - ending.length)}-${time}${ending}`
}

const TIME = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}$/

/** Sorts as text. */
function timeText(time: Date, isLocal: boolean): string {
  const shown = isLocal ? new Date(time.getTime() - time.getTimezoneOffset() * 60_000) : time
  return shown.toISOString().replaceAll(':', '-').replace('Z', '')
}

async function tidy(path: string, { ageMsMax, filesMax, compress }: LogRotation): Promise<void> {
  const [beginning, end] = oldName(basename(path), '\n').split('\n') as [string, string]
  const isOld = (name: string): boolean => {
    const time = name.slice(beginning.length, beginning.length + 'yyyy-mm-ddThh-mm-ss.mmm'.length)
    return TIME.test(time) && [`${beginning}${time}${end}`, `${beginning}${time}${end}.gz`].includes(name)
  }
  const old = (await readdir(dirname(path))).filter(isOld).sort().reverse()
  const plain: string[] = []
  for (const [at, name] of old.entries()) {
    const file = join(dirname(path), name)
    const isTooMany = filesMax > 0 && at >= filesMax
    if (isTooMany || (ageMsMax > 0 && Date.now() - (await stat(file)).mtimeMs > ageMsMax)) await rm(file)
    else if (compress && !name.endsWith('.gz')) plain.push(file)
  }
  // Last, because it needs the space that removing frees, and may fail.
  for (const file of plain) await compressFile(file)
}

/** Under another name until it is whole, so that a crash leaves the lines in one file or the other. */
async function compressFile(file: string): Promise<void> {
  const unfinished = `${file}.gz.tmp`
  const { mode } = await stat(file)
  await pipeline(createReadStream(file), createGzip(), createWriteStream(unfinished, { mode }))
  await rename(unfinished, `${file}.gz`)
  await rm(file)
}

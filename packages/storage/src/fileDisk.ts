import { constants, fdatasync, write } from 'node:fs'
import { open, readdir, rename, stat, unlink } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { isError, unreachable } from '@kvorum/model'
import { DiskError } from './disk.js'
import type { Disk, DiskFile, DiskOp } from './disk.js'
import { OneAtATime } from './oneAtATime.js'

/** Files only their owner may read: a log holds every value ever written. */
const FILE_MODE = 0o600
/** Handles kept open; beyond it the one used longest ago is closed, if nobody is using it. */
const HANDLES_MAX = 64
/**
 * On Linux every write to such a handle ends like one with an fdatasync behind it: one operation instead of two. Elsewhere the
 * flag is not there or promises less.
 */
const SYNC_WITH_WRITE = process.platform === 'linux' ? constants.O_DSYNC : 0

interface OpenFile {
  readonly handle: Promise<FileHandle>
  /** Of the handle; null while the file is being opened. */
  descriptor: number | null
  /** Operations under way. */
  users: number
  /** To be closed when its last user is done. */
  closing: boolean
  /** Length or creation are not on disk yet: fdatasync alone may leave them behind. */
  metadata: boolean
  /** Written since the last sync. Stays open: a handle opened later may not hear of an error in writing it back. */
  dirty: boolean
}

/** The disk of the operating system: one directory, handles of its own. */
export class FileDisk implements Disk {
  readonly #directory: string
  readonly #open = new Map<string, OpenFile>()
  readonly #queue = new OneAtATime()
  #directoryHandle: Promise<FileHandle> | null = null
  readonly #closings = new Set<Promise<void>>()
  #usedLast = ''
  #closed = false

  /** The directory must exist. */
  constructor(directory: string) {
    this.#directory = directory
  }

  run(ops: readonly DiskOp[]): Promise<void> {
    return this.#queue.run(async () => {
      for (let at = 0; at < ops.length; at++) {
        const appended = this.#append(ops[at]!, ops[at + 1])
        if (appended !== null) at++
        await (appended ?? this.#perform(ops[at]!))
      }
    })
  }

  async read(file: string, offset: number, length: number): Promise<Uint8Array> {
    try {
      return await this.#use(file, handle => readFully(handle, offset, length))
    } catch (error) {
      throw asDiskError(error, 'read', file)
    }
  }

  async list(): Promise<DiskFile[]> {
    try {
      const files: DiskFile[] = []
      for (const name of (await readdir(this.#directory)).sort()) {
        const found = await stat(this.#path(name))
        if (found.isFile()) files.push({ name, bytes: found.size })
      }
      return files
    } catch (error) {
      throw asDiskError(error, 'list', '')
    }
  }

  /** Waits for what is under way. */
  async close(): Promise<void> {
    this.#closed = true
    await this.#queue.idle()
    for (const name of [...this.#open.keys()]) this.#release(name)
    await Promise.all(this.#closings)
    await (await this.#directoryHandle)?.close()
    this.#directoryHandle = null
  }

  #path(file: string): string {
    return join(this.#directory, file)
  }

  /**
   * A write and its sync, which is what the log does all the time: one promise for both, as handles have several for each. Null:
   * it is something else, or the file's length has never been synced.
   */
  #append(op: DiskOp, next: DiskOp | undefined): Promise<void> | null {
    if (op.kind !== 'write' || next?.kind !== 'sync' || next.file !== op.file || op.chunks.length !== 1)
      return null
    const opened = this.#file(op.file)
    const { descriptor } = opened
    if (descriptor === null || opened.metadata) return null
    opened.users++
    opened.dirty = true
    return new Promise((resolve, reject) => {
      const end = (error: Error | null, operation: 'write' | 'sync'): void => {
        opened.users--
        if (opened.closing) this.#closeIfIdle(opened)
        if (error !== null) return reject(asDiskError(error, operation, op.file))
        opened.dirty = false
        resolve()
      }
      writeAll(descriptor, op.chunks[0]!, op.offset, error => {
        if (error !== null || SYNC_WITH_WRITE !== 0) end(error, 'write')
        else fdatasync(descriptor, failure => end(failure, 'sync'))
      })
    })
  }

  async #perform(op: DiskOp): Promise<void> {
    const file = 'file' in op ? op.file : op.kind === 'rename' ? op.from : ''
    try {
      await this.#carryOut(op)
    } catch (error) {
      throw asDiskError(error, op.kind, file)
    }
  }

  async #carryOut(op: DiskOp): Promise<void> {
    switch (op.kind) {
      case 'create':
        return this.#create(op.file)
      case 'write':
        return this.#write(op)
      case 'sync':
        return this.#sync(op.file)
      case 'syncDirectory':
        return this.#syncDirectory()
      case 'rename':
        this.#release(op.from)
        this.#release(op.to)
        return rename(this.#path(op.from), this.#path(op.to))
      case 'truncate':
        return this.#use(op.file, (handle, opened) => {
          opened.metadata = opened.dirty = true
          return handle.truncate(op.length)
        })
      case 'remove':
        return this.#remove(op.file)
      default:
        return unreachable(op)
    }
  }

  async #create(file: string): Promise<void> {
    const handle = open(
      this.#path(file),
      constants.O_CREAT | constants.O_EXCL | constants.O_RDWR | SYNC_WITH_WRITE,
      FILE_MODE,
    )
    const { fd: descriptor } = await handle
    this.#release(file)
    this.#open.set(file, { handle, descriptor, users: 0, closing: false, metadata: true, dirty: false })
  }

  #write(op: DiskOp & { kind: 'write' }): Promise<void> {
    return this.#use(op.file, async ({ fd }, opened) => {
      opened.dirty = true
      let { offset } = op
      for (const chunk of op.chunks) {
        await new Promise<void>((resolve, reject) => {
          writeAll(fd, chunk, offset, error => (error === null ? resolve() : reject(error)))
        })
        offset += chunk.length
      }
    })
  }

  #sync(file: string): Promise<void> {
    return this.#use(file, async (handle, opened) => {
      if (opened.metadata) await handle.sync()
      else await handle.datasync()
      opened.metadata = opened.dirty = false
    })
  }

  async #syncDirectory(): Promise<void> {
    if (this.#directoryHandle === null) {
      const handle = open(this.#directory, constants.O_RDONLY)
      await handle
      this.#directoryHandle = handle
    }
    await (await this.#directoryHandle).sync()
  }

  async #remove(file: string): Promise<void> {
    this.#release(file)
    try {
      await unlink(this.#path(file))
    } catch (error) {
      if (codeOf(error) !== 'ENOENT') throw error
    }
  }

  async #use<Value>(
    file: string,
    work: (handle: FileHandle, opened: OpenFile) => Promise<Value>,
  ): Promise<Value> {
    const opened = this.#file(file)
    opened.users++
    try {
      return await work(await opened.handle, opened)
    } finally {
      opened.users--
      if (opened.closing) this.#closeIfIdle(opened)
    }
  }

  /** The open file; moves it to the young end and closes an old one where there are too many. */
  #file(file: string): OpenFile {
    if (this.#closed) throw new DiskError('EBADF', -9, 'open', file)
    let opened = this.#open.get(file)
    if (opened !== undefined && file === this.#usedLast) return opened
    this.#usedLast = file
    if (opened === undefined) opened = this.#openFile(file)
    else this.#open.delete(file)
    this.#open.set(file, opened)
    if (this.#open.size > HANDLES_MAX) this.#closeOldest(file)
    return opened
  }

  #openFile(file: string): OpenFile {
    const handle = open(this.#path(file), constants.O_RDWR | SYNC_WITH_WRITE)
    // Whether an earlier process synced the length is not known.
    const opened: OpenFile = {
      handle,
      descriptor: null,
      users: 0,
      closing: false,
      metadata: true,
      dirty: false,
    }
    handle.then(
      ({ fd }) => (opened.descriptor = fd),
      () => {
        if (this.#open.get(file) === opened) this.#open.delete(file)
      },
    )
    return opened
  }

  #closeOldest(except: string): void {
    for (const [file, { users, dirty }] of this.#open)
      if (users === 0 && !dirty && file !== except) return this.#release(file)
  }

  /** Forgets the handle; it is closed when nobody uses it any more. */
  #release(file: string): void {
    const opened = this.#open.get(file)
    if (opened === undefined) return
    this.#open.delete(file)
    opened.closing = true
    this.#closeIfIdle(opened)
  }

  #closeIfIdle(opened: OpenFile): void {
    if (opened.users > 0) return
    const closing: Promise<void> = opened.handle
      .then(handle => handle.close())
      // It was never opened, or its operations have told already that it is broken.
      .catch(() => undefined)
      .finally(() => this.#closings.delete(closing))
    this.#closings.add(closing)
  }
}

/** The system may take fewer bytes than it was given; the rest is given again. */
function writeAll(
  descriptor: number,
  bytes: Uint8Array,
  offset: number,
  done: (error: Error | null) => void,
): void {
  write(descriptor, bytes, 0, bytes.length, offset, (error, written) => {
    if (error !== null) done(error)
    else if (written === bytes.length) done(null)
    else if (written === 0) done(Object.assign(new Error('nothing was written'), { code: 'EIO', errno: -5 }))
    else writeAll(descriptor, bytes.subarray(written), offset + written, done)
  })
}

async function readFully(handle: FileHandle, offset: number, length: number): Promise<Uint8Array> {
  const buffer = Buffer.allocUnsafeSlow(length)
  let filled = 0
  while (filled < length) {
    const { bytesRead } = await handle.read(buffer, filled, length - filled, offset + filled)
    if (bytesRead === 0) break
    filled += bytesRead
  }
  return buffer.subarray(0, filled)
}

const codeOf = (error: unknown): string =>
  isError(error) && 'code' in error ? String(error.code) : 'EUNKNOWN'

function asDiskError(error: unknown, operation: DiskError['operation'], file: string): DiskError {
  if (error instanceof DiskError) return error
  const errno = isError(error) && 'errno' in error ? Number(error.errno) : 0
  return new DiskError(codeOf(error), errno, operation, file, { cause: error })
}

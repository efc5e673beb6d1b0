import type { ReadableFile } from './readableFile.js'

/** A file that is written from its beginning to its end. It has its name when it is whole and on disk. */
export interface NewFile {
  /** Bytes that an earlier try has left; writing goes on behind them. */
  readonly kept: number
  write(bytes: Uint8Array): Promise<void>
  finish(): Promise<void>
  /** Ends without the rest. `keep`: another try may go on here. */
  leave(keep: boolean): Promise<void>
}

export type Unlock = () => Promise<void>

/** Where the files of a backup are. Errors say in one sentence what is wrong, and with which file. */
export interface Place {
  /** For people. */
  readonly name: string
  /** Throws if another process is writing here. */
  lock(): Promise<Unlock>
  names(): Promise<readonly string[]>
  /** `resume`: behind what an earlier try has left. */
  create(name: string, resume: boolean): Promise<NewFile>
  open(name: string): Promise<ReadableFile>
  remove(name: string): Promise<void>
  /** Short texts, whole or not at all. */
  readNote(name: string): Promise<string | null>
  writeNote(name: string, text: string): Promise<void>
}

/** Something is wrong with a backup, or with the place that it is in: one sentence for the operator. */
export class BackupError extends Error {
  override readonly name = 'BackupError'
}

/** Deleting files may help. */
export class DiskFullError extends BackupError {}

/** For a failure that comes from several others, such as those of a backup's directories. */
export const errorFrom = (causes: readonly unknown[], message: string): BackupError =>
  causes.some(cause => cause instanceof DiskFullError) ? new DiskFullError(message) : new BackupError(message)

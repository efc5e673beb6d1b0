import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { syncDirectory } from '../syncDirectory.js'
import { isMissing, logNumbers, logPath } from './files.js'

/**
 * Makes durable what LevelDB leaves behind unsynced: it syncs the log that it writes to, and closes each one before without.
 * Every log is opened here soon after it was begun, because an error in writing it back is told to those who have it open, and
 * may be forgotten after that. One that has gone is in a synced table.
 */
export class LevelLogs {
  readonly #location: string
  readonly #handles = new Map<number, FileHandle>()
  /** Finished and synced; there is nothing to be done for it any more. */
  readonly #done = new Set<number>()

  constructor(location: string) {
    this.#location = location
  }

  /** To be called after every batch: it may have begun a log. */
  async look(): Promise<readonly number[]> {
    const numbers = await logNumbers(this.#location)
    for (const [number, handle] of this.#handles) {
      if (numbers.includes(number)) continue
      this.#handles.delete(number)
      await handle.close()
    }
    for (const number of numbers) {
      if (this.#handles.has(number) || this.#done.has(number)) continue
      const handle = await openLog(logPath(this.#location, number))
      if (handle !== null) this.#handles.set(number, handle)
    }
    return numbers
  }

  /** Looks, too. */
  async sync(): Promise<readonly number[]> {
    const numbers = await this.look()
    const newest = numbers.at(-1)
    for (const [number, handle] of this.#handles) {
      await handle.sync()
      if (number === newest) continue
      this.#handles.delete(number)
      this.#done.add(number)
      await handle.close()
    }
    for (const number of this.#done) if (!numbers.includes(number)) this.#done.delete(number)
    await syncDirectory(this.#location)
    return numbers
  }

  async close(): Promise<void> {
    for (const handle of this.#handles.values()) await handle.close()
    this.#handles.clear()
  }
}

async function openLog(path: string): Promise<FileHandle | null> {
  try {
    // Windows syncs only what may be written.
    return await open(path, 'r+')
  } catch (error) {
    if (isMissing(error)) return null
    throw error
  }
}

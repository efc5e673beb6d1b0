import { closeSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { fieldsIn, oldestLogIn, updateTables, type ListedTable } from './manifest.js'
import { levelRecords, RECORD_BLOCK_BYTES } from './records.js'

/** Follows the manifest of an open store, to which LevelDB only appends. Each byte is read from disk once. */
export class ManifestTail {
  readonly tables = new Map<number, ListedTable>()
  /** Those before it are in the tables. */
  oldestLog = 0
  readonly #file: number
  #fileBytes = 0
  /** The end of the file, from the start of a block on. */
  #tail: Buffer = Buffer.of()
  /** Where in `#tail` the records end that are in `tables`. */
  #taken = 0

  constructor(location: string) {
    this.#file = openSync(join(location, readFileSync(join(location, 'CURRENT'), 'utf8').trim()), 'r')
  }

  /** Brings `tables` up to date. False: nothing was appended. */
  follow(): boolean {
    const appended = fstatSync(this.#file).size - this.#fileBytes
    if (appended <= 0) return false
    const bytes = Buffer.allocUnsafe(appended)
    const read = readSync(this.#file, bytes, 0, appended, this.#fileBytes)
    this.#fileBytes += read
    this.#tail = Buffer.concat([this.#tail, bytes.subarray(0, read)])
    for (const { end, payload } of levelRecords(this.#tail)) {
      if (end <= this.#taken) continue
      const fields = [...fieldsIn(payload)]
      updateTables(this.tables, fields)
      this.oldestLog = oldestLogIn(fields) ?? this.oldestLog
      this.#taken = end
    }
    const done = this.#taken - (this.#taken % RECORD_BLOCK_BYTES)
    this.#tail = this.#tail.subarray(done)
    this.#taken -= done
    return true
  }

  close(): void {
    closeSync(this.#file)
  }
}

import { open, type FileHandle } from 'node:fs/promises'
import { LIMITS } from '@kvorum/model'
import type { Logger } from '../logging.js'
import type { AuditRecord } from './audit.js'

type AuditFile = Pick<FileHandle, 'appendFile' | 'close'>

/** One line for each call, written in the background. Lines that the disk cannot take are counted, and the count is written. */
export class AuditLog {
  readonly #file: AuditFile
  readonly #logger: Logger
  #lines: string[] = []
  #lost = 0
  #writing: Promise<void> | null = null

  constructor(file: AuditFile, logger: Logger) {
    this.#file = file
    this.#logger = logger
  }

  static async open(path: string, logger: Logger): Promise<AuditLog> {
    return new AuditLog(await open(path, 'a', 0o600), logger)
  }

  write(record: AuditRecord): void {
    if (this.#lines.length >= LIMITS.auditQueueMax) this.#lost++
    else this.#lines.push(JSON.stringify(record))
    this.#writing ??= this.#drain().finally(() => (this.#writing = null))
  }

  /** Until all is written, or a write fails. */
  async #drain(): Promise<void> {
    while (this.#lines.length > 0 || this.#lost > 0) {
      const [lines, lost] = [this.#lines, this.#lost]
      this.#lines = []
      this.#lost = 0
      const count = lost > 0 ? [JSON.stringify({ time: new Date().toISOString(), lost })] : []
      try {
        await this.#file.appendFile(`${lines.concat(count).join('\n')}\n`)
      } catch (error) {
        this.#lost += lost + lines.length
        this.#logger.error({ error: String(error) }, 'the audit log cannot be written')
        return
      }
    }
  }

  async close(): Promise<void> {
    await this.#writing
    await this.#drain()
    await this.#file.close()
  }
}

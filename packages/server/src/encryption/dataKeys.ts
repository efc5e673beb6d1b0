import { randomBytes } from 'node:crypto'
import { statSync } from 'node:fs'
import { DiskCipher, SECRET_BYTES, type DataKey } from '@kvorum/storage'
import type { ServerConfig } from '../config/config.js'
import type { Logger } from '../logging.js'
import { StartError } from '../wiring.js'
import { readKeyFile } from './keyFile.js'
import { ENCRYPTED_LEVEL } from './encryptLog.js'
import { nameOf, readDataKeys, stampOfDataKeys, wrap, writeWrapped } from './wrappedKeys.js'

const LOOK_MS = 2_000

/**
 * What a data directory is encrypted with:
 *
 *     key file (the operator's) --> data keys (in the directory, encrypted) --> log and state store
 *
 * Every start draws a data key of its own. When another key stands first in the key file, all data keys are encrypted with
 * that one, and the one before is not needed any more.
 */
export class DataKeys {
  readonly cipher: DiskCipher
  /** No earlier start has saved a data key here. */
  readonly isFirst: boolean
  readonly #store: string
  readonly #file: string
  readonly #logger: Logger
  #keys: readonly DataKey[]
  /** The first key in the file. */
  #master: Uint8Array
  #seen: string
  /** Of the saved data keys when they were read; null once this process has begun to save its own. */
  #stamp: string | null
  #complaint: string | null = null
  #isSaved = false
  #closed = false
  #timer: NodeJS.Timeout | undefined

  private constructor(store: string, file: string, logger: Logger, opened: Opened) {
    this.#store = store
    this.#file = file
    this.#logger = logger
    this.#keys = opened.keys
    this.#master = opened.master
    this.#seen = opened.seen
    this.#stamp = opened.stamp
    this.isFirst = opened.keys.length === 1
    this.cipher = new DiskCipher(opened.keys.at(-1)!, opened.keys.slice(0, -1))
  }

  /** Rejects with a StartError. */
  static async open(store: string, file: string, logger: Logger): Promise<DataKeys> {
    const seen = signatureOf(file)
    const masters = await readKeyFile(file)
    if (!masters.ok) throw new StartError(masters.reason)
    const stamp = await stampOfDataKeys(store)
    const keys = await readDataKeys(store, masters.value).catch((error: Error) => {
      throw new StartError(`${error.message}: put back one of them, or replace this member.`)
    })
    if (keys === null)
      throw new StartError(
        `--encryption-key-file ${file} does not have the key that this data directory was encrypted with. Add it as another line.`,
      )
    return new DataKeys(store, file, logger, {
      keys: [...keys, newKey(keys)],
      master: masters.value[0]!,
      seen,
      stamp,
    })
  }

  /**
   * To be called before anything is encrypted: what is encrypted with a key that is not kept is lost. The caller keeps other
   * processes out of the directory. Rejects with a StartError if one has saved keys since these were read.
   */
  async save(): Promise<void> {
    if (this.#isSaved) return
    if (this.#stamp !== null && this.#stamp !== (await stampOfDataKeys(this.#store)))
      throw new StartError(`Another process used ${this.#store} during this start. Start again.`)
    this.#stamp = null
    await save(this.#store, this.#keys, this.#master)
    this.#isSaved = true
    this.#timer = setTimeout(() => void this.#look(), LOOK_MS).unref()
  }

  close(): void {
    this.#closed = true
    clearTimeout(this.#timer)
  }

  async #look(): Promise<void> {
    const seen = signatureOf(this.#file)
    if (seen !== this.#seen || this.#complaint !== null) await this.#change(seen)
    if (!this.#closed) this.#timer = setTimeout(() => void this.#look(), LOOK_MS).unref()
  }

  async #change(seen: string): Promise<void> {
    try {
      const masters = await readKeyFile(this.#file)
      if (!masters.ok) return this.#complain(masters.reason)
      const [first] = masters.value
      if (nameOf(first!) !== nameOf(this.#master)) {
        const keys = [...this.#keys, newKey(this.#keys)]
        await save(this.#store, keys, first!)
        this.#keys = keys
        this.#master = first!
        this.cipher.use(keys.at(-1)!)
        this.#logger.info(
          { file: this.#file },
          'Data is encrypted with the new key from now on. This member no longer needs the old one',
        )
      }
      this.#complaint = null
      this.#seen = seen
    } catch (error) {
      this.#complain(String(error))
    }
  }

  #complain(reason: string): void {
    if (reason === this.#complaint) return
    this.#complaint = reason
    this.#logger.warn(
      { file: this.#file, reason },
      'The new encryption key cannot be used. The old one stays in use',
    )
  }
}

/** Null: the data is not to be encrypted. Rejects with a StartError. */
export async function openDataKeys(
  store: string,
  { encryptionKeyFile, level }: Pick<ServerConfig, 'encryptionKeyFile' | 'level'>,
  logger: Logger,
): Promise<DataKeys | null> {
  if (encryptionKeyFile === '') return null
  if (level < ENCRYPTED_LEVEL)
    throw new StartError(
      `--encryption-key-file needs --level ${ENCRYPTED_LEVEL} or higher: leave --level out.`,
    )
  return DataKeys.open(store, encryptionKeyFile, logger)
}

interface Opened {
  readonly keys: readonly DataKey[]
  readonly master: Uint8Array
  readonly seen: string
  readonly stamp: string
}

const newKey = (known: readonly DataKey[]): DataKey => ({
  number: 1 + known.reduce((most, { number }) => Math.max(most, number), 0),
  secret: randomBytes(SECRET_BYTES),
})

const save = (store: string, keys: readonly DataKey[], master: Uint8Array): Promise<void> =>
  writeWrapped(
    store,
    keys.map(key => wrap(key, master)),
  )

/** Changes whenever the file does. What is wrong with a file is told when it is read. */
function signatureOf(file: string): string {
  try {
    const { ino, size, mtimeNs } = statSync(file, { bigint: true })
    return `${ino}:${size}:${mtimeNs}`
  } catch {
    return ''
  }
}

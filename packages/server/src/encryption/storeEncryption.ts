import { existsSync, readdirSync } from 'node:fs'
import { rename, rm, rmdir } from 'node:fs/promises'
import { dirname } from 'node:path'
import { EMPTY, type StoreScan } from '@kvorum/model'
import {
  EncryptedEngine,
  EngineError,
  LevelEngine,
  syncDirectory,
  type DiskCipher,
  type Engine,
  type LevelOptions,
  type StateEngine,
} from '@kvorum/storage'
import type { Logger } from '../logging.js'

/** Where a state store is, and where it is written anew while it is being encrypted. */
export interface EncryptedPlaces {
  readonly state: string
  readonly removed: string
}

/** What has to be done in the data directory before its state store is encrypted, and needs the store's lock. */
export interface Preparations {
  /** Whether this is the first start with encryption. */
  readonly isFirst: boolean
  readonly saveKeys: () => Promise<void>
  /** The log first: then no release that knows nothing of encryption opens the directory. */
  readonly encryptLog: () => Promise<void>
}

const newPlace = ({ state }: EncryptedPlaces): string => `${state}-encrypting`

/**
 * Encrypts a state store, also one that has been in use without:
 *
 *     state --> all rows --> state-encrypting; then it takes the place of state
 */
export class StoreEncryption {
  readonly #places: EncryptedPlaces
  readonly #cipher: DiskCipher
  readonly #options: Partial<LevelOptions>
  readonly #logger: Logger
  readonly #prepare: Preparations

  constructor(
    places: EncryptedPlaces,
    cipher: DiskCipher,
    options: Partial<LevelOptions>,
    logger: Logger,
    prepare: Preparations,
  ) {
    this.#places = places
    this.#cipher = cipher
    this.#options = options
    this.#logger = logger
    this.#prepare = prepare
  }

  /** Takes the engine over; rejects with what it rejects with, or with a StartError. */
  async over(level: LevelEngine): Promise<StateEngine> {
    if (await EncryptedEngine.isIn(level)) return this.#reopen(level)
    await this.#prepare.saveKeys()
    const hasRows = !(await isEmpty(level))
    // A store that is built anew is empty, but its log is not.
    if (hasRows || this.#prepare.isFirst) await this.#prepare.encryptLog()
    if (!hasRows) return this.#decrypting(level)
    this.#logger.info({ directory: this.#places.state }, 'Encrypting the state store')
    const { lastStart } = level.found
    await this.#copy(level, lastStart)
    await level.close()
    await rm(this.#places.removed, { recursive: true, force: true })
    await rename(this.#places.state, this.#places.removed)
    await finishEncrypting(this.#places)
    this.#logger.info({ directory: this.#places.state }, 'The state store is encrypted')
    return this.#decrypting(await LevelEngine.open(this.#places.state, this.#options))
  }

  /** Keys that do not open the store are not saved: they would take the place of the right ones. */
  async #reopen(level: LevelEngine): Promise<StateEngine> {
    const engine = await this.#decrypting(level)
    await this.#prepare.saveKeys()
    // The unencrypted store, if the start that replaced it was cut off.
    await rm(this.#places.removed, { recursive: true, force: true })
    return engine
  }

  async #decrypting(level: LevelEngine): Promise<StateEngine> {
    const engine = await EncryptedEngine.open(level, this.#cipher)
    return Object.assign(engine, {
      found: level.found,
      begin: (start: number): Promise<void> => level.begin(start),
    })
  }

  async #copy(from: Engine, lastStart: number | null): Promise<void> {
    const place = newPlace(this.#places)
    await rm(place, { recursive: true, force: true })
    const level = await LevelEngine.open(place, this.#options)
    try {
      const to = await this.#decrypting(level)
      await copyRows(from, to)
      await to.batch([], { sync: true })
      if (lastStart !== null) await to.begin(lastStart)
      await to.close()
    } catch (error) {
      await level.close()
      await rm(place, { recursive: true, force: true })
      if (!(error instanceof EngineError)) throw error
      // With its cause: if that is damage, whoever opens the store builds it anew.
      throw new EngineError(
        error.code,
        `The state store cannot be encrypted: ${error.message} It needs as much free space as it has data.`,
        { cause: error },
      )
    }
  }
}

/** The old store is moved away only once the copy is complete. */
const isCopyComplete = (places: EncryptedPlaces): boolean =>
  existsSync(newPlace(places)) && existsSync(places.removed)

/** A store that was encrypted when the process ended takes its place. Before anybody opens that place. */
export async function finishEncrypting(places: EncryptedPlaces): Promise<void> {
  if (!isCopyComplete(places)) return
  if (existsSync(places.state)) {
    if (readdirSync(places.state).length > 0) return
    // Made by a second start, or by an older release, that found no store.
    await rmdir(places.state)
  }
  await rename(newPlace(places), places.state)
  await syncDirectory(dirname(places.state))
  await rm(places.removed, { recursive: true, force: true })
}

/** Removes what an interrupted start left of its copy. No other process may be using the state store. */
export async function removeUnfinishedCopy(places: EncryptedPlaces): Promise<void> {
  if (!isCopyComplete(places)) await rm(newPlace(places), { recursive: true, force: true })
}

const COPY_BYTES = 1024 * 1024
const ROWS: StoreScan = {
  gte: EMPTY,
  lt: Buffer.alloc(16, 0xff),
  reverse: false,
  values: true,
  rowsMax: 10_000,
  bytesMax: COPY_BYTES,
}

async function isEmpty(engine: Engine): Promise<boolean> {
  const { pages } = await engine.fetch({ gets: [], scans: [{ ...ROWS, values: false, rowsMax: 1 }] })
  return pages[0]!.rows.length === 0
}

async function copyRows(from: Engine, to: Engine): Promise<void> {
  for (let scan = ROWS; ;) {
    const { pages } = await from.fetch({ gets: [], scans: [scan] })
    const { rows, more } = pages[0]!
    await to.batch(rows, { sync: false })
    if (!more) return
    scan = { ...scan, gte: Buffer.concat([rows.at(-1)!.key, Buffer.of(0)]) }
  }
}

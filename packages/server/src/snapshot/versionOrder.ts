import { mkdir, rm } from 'node:fs/promises'
import { ByteReader, ByteWriter, LIMITS, type StoreRow, type StoreWrite } from '@kvorum/model'
import type { OldVersion } from '@kvorum/machine'
import { EncryptedEngine, LevelEngine, type Engine } from '@kvorum/storage'
import { passingCipher } from '../encryption/passingCipher.js'

/** A batch is decoded and written in one piece, on the member's only thread. */
const BATCH_VERSIONS_MAX = 1_024
const BATCH_BYTES_MAX = 1024 * 1024

/**
 * Sorts versions by the revision they were written at. There may be as many of them as there are keys,
 * so they are sorted on disk: by a LevelDB of its own, which is thrown away afterwards.
 */
export class VersionOrder {
  readonly #directory: string
  readonly #engine: Engine

  private constructor(directory: string, engine: Engine) {
    this.#directory = directory
    this.#engine = engine
  }

  static async create(directory: string, encrypted: boolean): Promise<VersionOrder> {
    await rm(directory, { recursive: true, force: true })
    await mkdir(directory, { recursive: true, mode: 0o700 })
    const level = await LevelEngine.open(directory)
    const engine = encrypted ? await EncryptedEngine.open(level, passingCipher()) : level
    return new VersionOrder(directory, engine)
  }

  /** One that is added twice comes out once. */
  async add(versions: readonly OldVersion[]): Promise<void> {
    const writes: StoreWrite[] = versions.map(({ revision, sub, key, bytes, isPast }) => ({
      key: new ByteWriter(64).u64(BigInt(revision)).u32(sub).raw(key).finish(),
      value: new ByteWriter(8)
        .u32(bytes)
        .u8(isPast ? 1 : 0)
        .finish(),
    }))
    await this.#engine.batch(writes, { sync: false })
  }

  /** In batches that are worth a request to each shard, limited by the sizes that the versions had when they were named. */
  async *sorted(): AsyncGenerator<OldVersion[], void, undefined> {
    let gte: Uint8Array = Buffer.alloc(0)
    const scan = { lt: Buffer.alloc(16, 0xff), reverse: false, values: true, rowsMax: BATCH_VERSIONS_MAX }
    for (;;) {
      const need = { gets: [], scans: [{ ...scan, gte, bytesMax: LIMITS.pageBytesMax }] }
      const page = (await this.#engine.fetch(need)).pages[0]!
      yield* batchesOf(page.rows.map(parse))
      const last = page.rows.at(-1)
      if (!page.more || last === undefined) return
      gte = Buffer.concat([last.key, Buffer.of(0)])
    }
  }

  async close(): Promise<void> {
    await this.#engine.close()
    await rm(this.#directory, { recursive: true, force: true })
  }
}

function* batchesOf(versions: readonly OldVersion[]): Generator<OldVersion[]> {
  let [batch, bytes]: [OldVersion[], number] = [[], 0]
  for (const version of versions) {
    batch.push(version)
    bytes += version.bytes
    if (bytes < BATCH_BYTES_MAX) continue
    yield batch
    ;[batch, bytes] = [[], 0]
  }
  if (batch.length > 0) yield batch
}

function parse({ key, value }: StoreRow): OldVersion {
  const input = new ByteReader(key)
  const facts = new ByteReader(value)
  const [bytes, isPast] = [facts.u32(), facts.u8() === 1]
  return { revision: Number(input.u64()), sub: input.u32(), key: key.subarray(12), bytes, isPast }
}

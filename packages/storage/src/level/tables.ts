import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setImmediate as nextRound } from 'node:timers/promises'
import { uncompress } from 'snappyjs'
import { ByteReader, MalformedError } from '@kvorum/model'
import { crc32c } from '../bbolt/castagnoli.js'
import { EngineError } from '../engine.js'
import { isMissing, liveTables } from './files.js'
import { unmask } from './records.js'

/**
 * LevelDB writes a checksum behind each block of a table, but cannot be told from Node.js to verify them. The checksums of rows
 * do not make up for that: damage to a key, an index or a filter hides a row, or brings an older one back.
 *
 *     data blocks ...   filter block   index of the filters   index of the data   footer: where the two indexes are
 *     each block:  bytes   compression (1)   checksum (4)
 */
interface Block {
  readonly start: number
  readonly length: number
}

const FOOTER_BYTES = 48
const TRAILER_BYTES = 5
const MAGIC = 0xdb47_7524_8b80_fb57n
const SNAPPY = 1
/** Verified between two rounds of the event loop: about a millisecond. */
const SLICE_BLOCKS = 64

/** Reads all tables of a store, which may be open. Null: none is damaged. */
export async function findDamagedTable(location: string, signal?: AbortSignal): Promise<EngineError | null> {
  for (const name of await liveTables(location)) {
    if (signal?.aborted === true) break
    try {
      await verifyTable(await readFile(join(location, name)))
    } catch (error) {
      // It has been merged meanwhile, or LevelDB will miss it itself.
      if (isMissing(error)) continue
      if (!(error instanceof MalformedError) && (error as NodeJS.ErrnoException).code !== 'EIO') throw error
      return new EngineError('corrupt', `${name}: ${(error as Error).message}`)
    }
  }
  return null
}

async function verifyTable(table: Buffer): Promise<void> {
  if (table.length < FOOTER_BYTES || table.readBigUInt64LE(table.length - 8) !== MAGIC)
    throw new MalformedError('the end of the file is missing or changed')
  const footer = new ByteReader(table.subarray(-FOOTER_BYTES))
  let count = 0
  for (const index of [readBlock(footer), readBlock(footer)]) {
    verifyBlock(table, index)
    for (const block of blocksIn(table, index)) {
      verifyBlock(table, block)
      if (++count % SLICE_BLOCKS === 0) await nextRound()
    }
  }
}

const readBlock = (input: ByteReader): Block => ({ start: input.varint(), length: input.varint() })

function verifyBlock(table: Buffer, { start, length }: Block): void {
  const checksumAt = start + length + 1
  const fits = start + length + TRAILER_BYTES <= table.length
  if (!fits || crc32c(table.subarray(start, checksumAt)) !== unmask(table.readUInt32LE(checksumAt)))
    throw new MalformedError(`the block at byte ${start} does not match its checksum`)
}

/** An index has entries of three lengths, the end of a key and a block; then offsets (4 each), and their number (4). */
function* blocksIn(table: Buffer, { start, length }: Block): Generator<Block, void, undefined> {
  const stored = table.subarray(start, start + length)
  const index = table[start + length] === SNAPPY ? uncompress(stored) : stored
  const input = new ByteReader(index.subarray(0, -4 * (index.readUInt32LE(index.length - 4) + 1)))
  while (input.remaining > 0) {
    const [, keyBytes] = [input.varint(), input.varint(), input.varint()]
    for (let skipped = 0; skipped < keyBytes; skipped++) input.u8()
    yield readBlock(input)
  }
}

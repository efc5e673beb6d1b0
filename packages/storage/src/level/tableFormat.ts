import { uncompress } from 'snappyjs'
import { ByteReader, MalformedError, toKeyString } from '@kvorum/model'
import { crc32c } from '../bbolt/castagnoli.js'
import { unmask } from './records.js'

/**
 * LevelDB writes a checksum behind each block of a table, but cannot be told from Node.js to verify them. The checksums of rows
 * do not make up for that: damage to a key, an index or a filter hides a row, or brings an older one back.
 *
 *     data blocks ...   filter block   index of the filters   index of the data   footer: where the two indexes are
 *     each block:  bytes   compression (1)   checksum (4)
 */
export interface Block {
  readonly start: number
  readonly length: number
}

/** What `toKeyString` makes of a key: `<` orders keys as LevelDB does. */
export type KeyString = string

export interface DataBlock extends Block {
  /** No key of this block comes after it, and none of the next block before it. */
  readonly bound: KeyString
}

/** The bytes of one table. What `read` returns may be shorter than asked for, and is valid until the next call. */
export interface TableBytes {
  readonly size: number
  read(start: number, length: number): Buffer
}

const FOOTER_BYTES = 48
export const TRAILER_BYTES = 5
const MAGIC = 0xdb47_7524_8b80_fb57n
export const SNAPPY = 1
/** LevelDB ends each key with the number and the kind of its write. */
export const KEY_TAG_BYTES = 8

/** Blocks that are verified between two rounds of the event loop: about a millisecond. */
export const SLICE_BLOCKS = 64

export const untagged = (key: Uint8Array): KeyString => toKeyString(key.subarray(0, -KEY_TAG_BYTES))

/** Verifies all that leads to the data blocks, and returns their index as it is stored. Throws MalformedError. */
export function verifyIndexes(table: TableBytes): Buffer {
  const { filters, index } = partsOf(table)
  for (const filter of filters) verifyBlock(table, filter)
  return verifyBlock(table, index)
}

/** Where its filter, if it has one, and the index of its data are. Throws MalformedError. */
export function partsOf(table: TableBytes): { readonly filters: readonly Block[]; readonly index: Block } {
  const footer = table.read(Math.max(0, table.size - FOOTER_BYTES), FOOTER_BYTES)
  if (footer.length < FOOTER_BYTES || footer.readBigUInt64LE(FOOTER_BYTES - 8) !== MAGIC)
    throw new MalformedError('the end of the file is missing or changed')
  const input = new ByteReader(footer)
  const [filters, index] = [readBlock(input), readBlock(input)]
  return { filters: blocksIn(verifyBlock(table, filters)), index }
}

/** Returns its bytes, followed by the one that says how they are compressed. Throws MalformedError. */
export function verifyBlock(table: TableBytes, { start, length }: Block): Buffer {
  const whole = length + TRAILER_BYTES
  const bytes = start + whole <= table.size ? table.read(start, whole) : Buffer.of()
  const stored = bytes.subarray(0, length + 1)
  if (bytes.length < whole || crc32c(stored) !== unmask(bytes.readUInt32LE(length + 1)))
    throw new MalformedError(`the block at byte ${start} does not match its checksum`)
  return stored
}

/**
 * An index has entries, then offsets (4 each), and their number (4). An entry has three lengths (of what its key shares with
 * the one before, of the rest of the key, of the value), that rest, and a block.
 */
export function blocksIn(stored: Buffer): DataBlock[] {
  const index = stored.at(-1) === SNAPPY ? uncompress(stored.subarray(0, -1)) : stored.subarray(0, -1)
  const entries = index.subarray(0, -4 * (index.readUInt32LE(index.length - 4) + 1))
  const input = new ByteReader(entries)
  const blocks: DataBlock[] = []
  const text = toKeyString(entries)
  let key = ''
  while (input.remaining > 0) {
    const [shared, restBytes] = [input.varint(), input.varint(), input.varint()]
    const restAt = entries.length - input.remaining
    key = key.slice(0, shared) + text.slice(restAt, restAt + restBytes)
    for (let skipped = 0; skipped < restBytes; skipped++) input.u8()
    blocks.push({ start: input.varint(), length: input.varint(), bound: key.slice(0, -KEY_TAG_BYTES) })
  }
  return blocks
}

const readBlock = (input: ByteReader): Block => ({ start: input.varint(), length: input.varint() })

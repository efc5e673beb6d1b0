import { crc32 } from 'node:zlib'
import type { Code } from './erasure.js'

/**
 * A file that is spread is cut into stripes, and a stripe into `data` blocks of the same length, to which come the blocks of the
 * parity. Share number `index` has one block of each stripe:
 *
 *     crc32 (4), block     for each stripe; the blocks of the last one may be shorter
 *     kvorumSH   format (1): 1   data (1)   parity (1)   index (1)   bytes of the file (8)   drawn for the file (8)   crc32 (4)
 *
 * Numbers are big-endian. The checksum of a block begins with the number of its stripe and its share, so that one in a wrong
 * place is noticed.
 */
const MAGIC = Buffer.from('kvorumSH')
const FORMAT = 1
export const END_BYTES = 32
export const CRC_BYTES = 4
export const BLOCK_BYTES = 64 * 1024

export interface ShareEnd extends Code {
  readonly index: number
  readonly fileBytes: number
  /** The same in all shares of a file, and in those of no other. */
  readonly mark: bigint
}

export function encodeEnd({ data, parity, index, fileBytes, mark }: ShareEnd): Buffer {
  const end = Buffer.alloc(END_BYTES)
  MAGIC.copy(end)
  for (const [at, byte] of [FORMAT, data, parity, index].entries()) end.writeUInt8(byte, MAGIC.length + at)
  end.writeBigUInt64BE(BigInt(fileBytes), 12)
  end.writeBigUInt64BE(mark, 20)
  end.writeUInt32BE(crc32(end.subarray(0, 28)), 28)
  return end
}

/** Null: it is no share, or damaged; 'newer': a later release wrote it. */
export function decodeEnd(end: Buffer): ShareEnd | 'newer' | null {
  if (end.length !== END_BYTES || !end.subarray(0, MAGIC.length).equals(MAGIC)) return null
  if (end.readUInt32BE(28) !== crc32(end.subarray(0, 28))) return null
  const [format, data, parity, index] = end.subarray(MAGIC.length, MAGIC.length + 4)
  if (format !== FORMAT) return 'newer'
  return {
    data: data!,
    parity: parity!,
    index: index!,
    fileBytes: Number(end.readBigUInt64BE(12)),
    mark: end.readBigUInt64BE(20),
  }
}

/** Where the blocks of a stripe lie in the shares, and how long they are. */
export interface Stripe {
  readonly number: number
  readonly at: number
  readonly blockBytes: number
}

export const stripeBytes = ({ data }: Code): number => data * BLOCK_BYTES

export const stripesIn = (code: Code, fileBytes: number): number => Math.ceil(fileBytes / stripeBytes(code))

export function stripeOf(code: Code, fileBytes: number, number: number): Stripe {
  const rest = Math.min(stripeBytes(code), fileBytes - number * stripeBytes(code))
  return { number, at: number * (CRC_BYTES + BLOCK_BYTES), blockBytes: blockBytesFor(code, rest) }
}

/** Even, for the arithmetic. */
export const blockBytesFor = ({ data }: Code, bytes: number): number => 2 * Math.ceil(bytes / data / 2)

export const checksumOf = (block: Uint8Array, stripe: number, index: number): number =>
  crc32(block, crc32(`${stripe} ${index}`))

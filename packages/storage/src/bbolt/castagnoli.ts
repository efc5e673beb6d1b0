import { createRequire } from 'node:module'

type Crc32c = (bytes: Uint8Array, seed: number) => number

let fastest: Crc32c | null = null

/**
 * CRC-32C (Castagnoli), which etcd and LevelDB use; zlib has only the other one. Of `bytes`, continued from `seed`, the value for
 * what stood before them.
 */
export const crc32c = (bytes: Uint8Array, seed = 0): number =>
  (fastest ??= nativeCrc32c() ?? crc32cByTable)(bytes, seed)

/** With the processor's own instruction. Null on a platform for which the package has no build. */
export function nativeCrc32c(): Crc32c | null {
  try {
    return (createRequire(import.meta.url)('@node-rs/crc32') as { crc32c: Crc32c }).crc32c
  } catch {
    return null
  }
}

const POLYNOMIAL = 0x82f63b78

/** Eight tables of 256 in a row. Signed, because V8 computes with those without converting them. */
const TABLE: Int32Array = makeTable()

function makeTable(): Int32Array {
  const table = new Int32Array(8 * 256)
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1
    table[byte] = crc
  }
  for (let at = 256; at < table.length; at++) {
    const before = table[at - 256]!
    table[at] = (before >>> 8) ^ table[before & 0xff]!
  }
  return table
}

/** Eight bytes a step. */
export function crc32cByTable(bytes: Uint8Array, seed: number): number {
  const table = TABLE
  const { length } = bytes
  const words = new DataView(bytes.buffer, bytes.byteOffset, length)
  let crc = ~seed
  let i = 0
  for (; i + 8 <= length; i += 8) {
    const low = crc ^ words.getInt32(i, true)
    const high = words.getInt32(i + 4, true)
    crc =
      table[0x700 | (low & 0xff)]! ^
      table[0x600 | ((low >>> 8) & 0xff)]! ^
      table[0x500 | ((low >>> 16) & 0xff)]! ^
      table[0x400 | (low >>> 24)]! ^
      table[0x300 | (high & 0xff)]! ^
      table[0x200 | ((high >>> 8) & 0xff)]! ^
      table[0x100 | ((high >>> 16) & 0xff)]! ^
      table[high >>> 24]!
  }
  for (; i < length; i++) crc = table[(crc ^ bytes[i]!) & 0xff]! ^ (crc >>> 8)
  return ~crc >>> 0
}

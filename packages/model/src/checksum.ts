import type { Checksum } from './store.js'

/** Below this, a view of the bytes and a call of native code cost more than they save. */
const NATIVE_BYTES_MIN = 320

/** The checksum of some of the bytes, continued from `seed`. */
export function checksumOf(
  checksum: Checksum,
  bytes: Uint8Array,
  start: number,
  end: number,
  seed: number,
): number {
  if (end - start >= NATIVE_BYTES_MIN) return checksum(bytes.subarray(start, end), seed)
  let crc = ~seed
  let at = start
  for (; at + 4 <= end; at += 4) {
    crc =
      TABLES[768 + ((crc ^ bytes[at]!) & 0xff)]! ^
      TABLES[512 + (((crc >>> 8) ^ bytes[at + 1]!) & 0xff)]! ^
      TABLES[256 + (((crc >>> 16) ^ bytes[at + 2]!) & 0xff)]! ^
      TABLES[(crc >>> 24) ^ bytes[at + 3]!]!
  }
  for (; at < end; at++) crc = TABLES[(crc ^ bytes[at]!) & 0xff]! ^ (crc >>> 8)
  return ~crc >>> 0
}

/** Of CRC-32 with the reversed polynomial of IEEE 802.3. Four tables of 256: a byte followed by 0 to 3 zero bytes. */
const TABLES = Int32Array.from({ length: 4 * 256 }, (_, at) => {
  let crc = at & 0xff
  for (let bit = 8 * (1 + (at >> 8)); bit > 0; bit--) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1
  return crc
})

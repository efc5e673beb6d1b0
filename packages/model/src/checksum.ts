import type { Checksum } from './store.js'

/** Below this, a view of the bytes and a call of native code cost more than they save. */
const NATIVE_BYTES_MIN = 384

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
  for (; at + 8 <= end; at += 8) {
    // These four do not depend on the step before, so the processor need not wait for it.
    const behind =
      TABLES[768 + bytes[at + 4]!]! ^
      TABLES[512 + bytes[at + 5]!]! ^
      TABLES[256 + bytes[at + 6]!]! ^
      TABLES[bytes[at + 7]!]!
    crc =
      behind ^
      TABLES[1792 + ((crc ^ bytes[at]!) & 0xff)]! ^
      TABLES[1536 + (((crc >>> 8) ^ bytes[at + 1]!) & 0xff)]! ^
      TABLES[1280 + (((crc >>> 16) ^ bytes[at + 2]!) & 0xff)]! ^
      TABLES[1024 + ((crc >>> 24) ^ bytes[at + 3]!)]!
  }
  for (; at < end; at++) crc = TABLES[(crc ^ bytes[at]!) & 0xff]! ^ (crc >>> 8)
  return ~crc >>> 0
}

/** Of CRC-32 with the reversed polynomial of IEEE 802.3. Eight tables of 256: a byte followed by 0 to 7 zero bytes. */
const TABLES = Int32Array.from({ length: 8 * 256 }, (_, at) => {
  let crc = at & 0xff
  for (let bit = 8 * (1 + (at >> 8)); bit > 0; bit--) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1
  return crc
})

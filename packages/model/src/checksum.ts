import type { Checksum } from './store.js'

/** A function that is not JavaScript takes as long to call as so many bytes here. */
const NATIVE_BYTES_MIN = 96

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
  for (let at = start; at < end; at++) crc = CRC_TABLE[(crc ^ bytes[at]!) & 0xff]! ^ (crc >>> 8)
  return ~crc >>> 0
}

/** Of CRC-32 with the reversed polynomial of IEEE 802.3. */
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1
  return crc
})

/** Byte strings: keys, values and encoded records. Order is bytewise, always; never a string's order. */

export const EMPTY: Uint8Array = new Uint8Array(0)

export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)

/** Up to here a loop is faster than a call of native code. */
const SHORT_BYTES = 32

export function compareBytes(a: Uint8Array, b: Uint8Array): -1 | 0 | 1 {
  const shared = Math.min(a.length, b.length)
  if (shared > SHORT_BYTES) return Buffer.compare(a, b)
  for (let at = 0; at < shared; at++) if (a[at] !== b[at]) return a[at]! < b[at]! ? -1 : 1
  return a.length === b.length ? 0 : a.length < b.length ? -1 : 1
}

export const equalBytes = (a: Uint8Array, b: Uint8Array): boolean => asBuffer(a).equals(b)

/** The least byte string greater than `bytes`: itself followed by a zero. */
export function successor(bytes: Uint8Array): Uint8Array {
  const next = new Uint8Array(bytes.length + 1)
  next.set(bytes)
  return next
}

/**
 * The end of the range of all byte strings with this prefix, or null where there is none (the prefix is
 * empty or all 0xff).
 */
export function prefixEnd(prefix: Uint8Array): Uint8Array | null {
  let length = prefix.length
  while (length > 0 && prefix[length - 1] === 0xff) length--
  if (length === 0) return null
  // not slice: of a Buffer that is a view, and the caller's prefix would change
  const end = copyBytes(prefix.subarray(0, length))
  end[length - 1]! += 1
  return end
}

export const utf8 = (text: string): Uint8Array => Buffer.from(text, 'utf8')
export const fromUtf8 = (bytes: Uint8Array): string => asBuffer(bytes).toString('utf8')
export const toHex = (bytes: Uint8Array): string => asBuffer(bytes).toString('hex')
export const concatBytes = (...parts: Uint8Array[]): Uint8Array => Buffer.concat(parts)

/**
 * One character per byte, so that comparing two such strings with `<` compares the bytes. The form in which
 * byte strings become keys of a Map or of a sorted tree.
 */
export const toKeyString = (bytes: Uint8Array): string => asBuffer(bytes).toString('latin1')
export const fromKeyString = (text: string): Uint8Array => Buffer.from(text, 'latin1')

/** Bytes of our own, for data that must outlive the network buffer they arrived in. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.allocUnsafe(bytes.length)
  copy.set(bytes)
  return copy
}

/** A copy that keeps nothing else alive. `copyBytes` is quicker, but shares a block of 8 KiB with other small buffers. */
export function unpooledCopy(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

/** Native code needs a view of the source first, which takes as long as a loop over this many bytes. */
const LOOP_BYTES_MAX = 64

/** Copies `source` from `start` up to `end`, and returns where that ends in `target`. It must fit, and not overlap. */
export function copyInto(
  target: Uint8Array,
  at: number,
  source: Uint8Array,
  start: number,
  end: number,
): number {
  const length = end - start
  if (length > LOOP_BYTES_MAX)
    target.set(new Uint8Array(source.buffer, source.byteOffset + start, length), at)
  else for (let i = 0; i < length; i++) target[at + i] = source[start + i]!
  return at + length
}

/** `copyBytes` for a part of them. */
export function copyPart(source: Uint8Array, start: number, end: number): Buffer {
  const copy = Buffer.allocUnsafe(end - start)
  copyInto(copy, 0, source, start, end)
  return copy
}

/** Big-endian; returns where it ends. It must fit. In Node.js 20 the methods of a Buffer are never inlined, and this is. */
export function putU32(bytes: Uint8Array, at: number, value: number): number {
  bytes[at] = value >>> 24
  bytes[at + 1] = value >>> 16
  bytes[at + 2] = value >>> 8
  bytes[at + 3] = value
  return at + 4
}

/** Reads what `putU32` writes. The four bytes must be there. */
export const getU32 = (bytes: Uint8Array, at: number): number =>
  ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0

/** The 64-bit methods of Buffer make several bigints; those of a DataView at most one. */
const WORD = new DataView(new ArrayBuffer(8))

/** Big-endian, modulo 2^64. Returns where it ends. */
export function putU64(bytes: Uint8Array, at: number, value: bigint): number {
  WORD.setBigUint64(0, value)
  return putU32(bytes, putU32(bytes, at, WORD.getUint32(0)), WORD.getUint32(4))
}

/** Most ids that are read are zero, or the same as the one before: a session's, a coordinator's. */
const lastRead = { high: 0, low: 0, value: 0n }

export function getU64(bytes: Uint8Array, at: number): bigint {
  const high = getU32(bytes, at) | 0
  const low = getU32(bytes, at + 4) | 0
  if ((high | low) === 0) return 0n
  if (high === lastRead.high && low === lastRead.low) return lastRead.value
  WORD.setInt32(0, (lastRead.high = high))
  WORD.setInt32(4, (lastRead.low = low))
  return (lastRead.value = WORD.getBigUint64(0))
}

/** Padding is optional. Not one pattern with a repeated group, which overflows the stack on a few megabytes. */
export function isBase64(text: string): boolean {
  const digits = text.replace(/==?$/, '')
  const isWhole = digits === text ? text.length % 4 !== 1 : text.length % 4 === 0
  return isWhole && !/[^A-Za-z0-9+/]/.test(digits)
}

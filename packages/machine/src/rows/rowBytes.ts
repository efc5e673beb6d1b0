/** In place of the bytes of a value: the row is deleted, or there is none. */
export const DELETED = 0x7f_ff_ff_ff

/** A layer begins small, because most shards write little; what is larger than a block has one of its own. */
const BLOCK_BYTES_MIN = 4 * 1024
const BLOCK_BYTES_MAX = 128 * 1024

/** The block after one of `last` bytes, with room for `bytes`. */
export const growBlock = (last: number, bytes: number): Buffer =>
  Buffer.allocUnsafeSlow(Math.max(bytes, Math.min(BLOCK_BYTES_MAX, Math.max(BLOCK_BYTES_MIN, last * 2))))

/** FNV-1a with its bits mixed once more, as the lowest ones choose the bucket. 31 bits: V8 keeps larger numbers on its heap. */
export function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193)
  return (hash ^ (hash >>> 15)) & 0x7fffffff
}

/** Whether the block has these bytes at `at`. From their end, because keys have their beginnings in common. */
export function holdsAt(
  block: Uint8Array,
  at: number,
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  const shift = at - start
  for (let i = end - 1; i >= start; i--) if (block[shift + i] !== bytes[i]) return false
  return true
}

/** Above this, a call into Node.js is faster than a loop. */
const LOOP_BYTES_MAX = 128

/** Orders two stretches of bytes: negative if the first is lower, 0 if they are equal. */
export function compareAt(
  a: Buffer,
  startA: number,
  endA: number,
  b: Uint8Array,
  startB: number,
  endB: number,
): number {
  const shared = Math.min(endA - startA, endB - startB)
  if (shared > LOOP_BYTES_MAX) return a.compare(b, startB, endB, startA, endA)
  for (let at = 0; at < shared; at++) {
    const difference = a[startA + at]! - b[startB + at]!
    if (difference !== 0) return difference
  }
  return endA - startA - (endB - startB)
}

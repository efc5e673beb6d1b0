import { type Checksum, checksumOf } from '@kvorum/model'

/**
 * The CRC-32 of bytes in pieces that never change; a piece is read only the first time. A CRC is the remainder of a
 * polynomial, so that of two parts is the first one's times x^(bits of the second), plus the second one's.
 */
export function checksumOfPieces(checksum: Checksum, pieces: readonly Uint8Array[]): number {
  let crc = 0
  for (const piece of pieces) {
    if (piece.length < KEPT_BYTES_MIN) crc = checksumOf(checksum, piece, 0, piece.length, crc)
    else {
      const { own, factor } = summaryOf(checksum, piece)
      crc = (multiply(crc, factor) ^ own) >>> 0
    }
  }
  return crc
}

/** Shorter ones are read faster than they are looked up. */
const KEPT_BYTES_MIN = 64

interface Summary {
  /** The CRC of the piece alone. */
  readonly own: number
  /** x^(its bits). */
  readonly factor: number
}

const summaries = new WeakMap<Uint8Array, Summary>()

function summaryOf(checksum: Checksum, piece: Uint8Array): Summary {
  let summary = summaries.get(piece)
  if (summary === undefined)
    summaries.set(piece, (summary = { own: checksum(piece), factor: factorOf(piece.length) }))
  return summary
}

/** Polynomials are written as CRC-32 does: the highest bit stands for x^0. */
const ONE = 1 << 31
const POLYNOMIAL = 0xedb88320 | 0

function multiply(a: number, b: number): number {
  let product = 0
  for (let rest = a | 0, term = b | 0; rest !== 0; rest <<= 1) {
    product ^= term & (rest >> 31)
    term = (term >>> 1) ^ (POLYNOMIAL & -(term & 1))
  }
  return product
}

/** The factors of 1, 2, 4, ... bytes. */
const FACTORS = [ONE >>> 8]
while (FACTORS.length < 32) FACTORS.push(multiply(FACTORS.at(-1)!, FACTORS.at(-1)!))

function factorOf(bytes: number): number {
  let factor = ONE
  for (let rest = bytes, bit = 0; rest !== 0; rest >>>= 1, bit++)
    if (rest & 1) factor = multiply(factor, FACTORS[bit]!)
  return factor
}

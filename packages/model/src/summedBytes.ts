import { checksumOf } from './checksum.js'
import type { Checksum } from './store.js'

/** What the CRC-32 of joined bytes needs to know of each part. */
export interface Sum {
  readonly length: number
  readonly crc: number
}

/** Bytes that never change, and whose checksum is known without putting them together. */
export interface SummedBytes extends Sum {
  bytes(): Uint8Array
}

export const summed = (checksum: Checksum, bytes: Uint8Array): SummedBytes =>
  new WholeBytes(bytes, checksumOf(checksum, bytes, 0, bytes.length, 0))

class WholeBytes implements SummedBytes {
  readonly length: number
  readonly crc: number
  readonly #bytes: Uint8Array

  constructor(bytes: Uint8Array, crc: number) {
    this.length = bytes.length
    this.crc = crc
    this.#bytes = bytes
  }

  bytes(): Uint8Array {
    return this.#bytes
  }
}

/**
 * A CRC is the remainder of a polynomial, so that of two parts is `shiftCrc(first, length of the second) ^ second`. This multiplies by
 * x^(8 * bytes). It takes a CRC of either sign and returns a signed one.
 */
export function shiftCrc(crc: number, bytes: number): number {
  if (crc === 0 || bytes === 0) return crc | 0
  return multiply(
    crc,
    bytes < KNOWN_FACTORS.length ? (KNOWN_FACTORS[bytes] ||= factorOf(bytes)) : factorOf(bytes),
  )
}

/** By length, for those that have been asked for. No factor is zero. */
const KNOWN_FACTORS = new Int32Array(16 * 1024)

function factorOf(bytes: number): number {
  let product = ONE
  for (let rest = bytes, table = 0; rest !== 0; rest >>>= 8, table += 256)
    if ((rest & 0xff) !== 0) product = multiply(product, FACTORS[table + (rest & 0xff)]!)
  return product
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

/** Four tables, one for each byte of a length: the factors of 0 to 255 bytes, of 256 times as many, and so on. */
const FACTORS = new Int32Array(4 * 256)
for (let table = 0, step = ONE >>> 8; table < FACTORS.length; table += 256) {
  FACTORS[table] = ONE
  for (let at = table + 1; at < table + 256; at++) FACTORS[at] = multiply(FACTORS[at - 1]!, step)
  step = multiply(FACTORS[table + 255]!, step)
}

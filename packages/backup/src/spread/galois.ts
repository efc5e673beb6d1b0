/**
 * Numbers of a byte that can be added, multiplied and divided without leaving the byte: GF(2^8), modulo
 * x^8 + x^4 + x^3 + x^2 + 1. Adding is XOR.
 */
const MODULUS = 0x11d
const NUMBERS = 255

const POWERS = new Uint8Array(2 * NUMBERS)
const LOGARITHMS = new Uint8Array(NUMBERS + 1)
for (let power = 0, value = 1; power < NUMBERS; power++) {
  POWERS[power] = value
  POWERS[power + NUMBERS] = value
  LOGARITHMS[value] = power
  value <<= 1
  if (value > NUMBERS) value ^= MODULUS
}

export const multiply = (a: number, b: number): number =>
  a === 0 || b === 0 ? 0 : POWERS[LOGARITHMS[a]! + LOGARITHMS[b]!]!

/** Not of 0. */
export const invert = (a: number): number => POWERS[NUMBERS - LOGARITHMS[a]!]!

const products = new Map<number, Uint16Array>()

/** What each pair of bytes becomes when both are multiplied by `factor`. */
function productsOf(factor: number): Uint16Array {
  let table = products.get(factor)
  if (table === undefined) {
    const single = Uint8Array.from({ length: 256 }, (_, byte) => multiply(factor, byte))
    table = Uint16Array.from({ length: 65_536 }, (_, pair) => (single[pair >> 8]! << 8) | single[pair & 255]!)
    products.set(factor, table)
  }
  return table
}

/** Adds `input` times `factor` to `sum`. Both begin at even places of their memory, and have an even length. */
export function addProduct(sum: Uint16Array, input: Uint16Array, factor: number): void {
  if (factor === 0) return
  const table = productsOf(factor)
  for (let at = 0; at < sum.length; at++) sum[at]! ^= table[input[at]!]!
}

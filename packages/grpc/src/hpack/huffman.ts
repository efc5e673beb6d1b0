import { CODE, ConnectionError } from '../frames.js'

/**
 * Decodes the Huffman code of HPACK strings (RFC 7541, appendix B). The code is canonical: words of one length are
 * consecutive numbers in the order of their symbols, so the lengths of its 257 words tell all of it.
 */
const CODE_LENGTHS: readonly number[] = [
  '13 23 28 28 28 28 28 28 28 24 30 28 28 30 28 28 28 28 28 28 28 28 30 28 28 28 28 28 28 28 28 28',
  '6 10 10 12 13 6 8 11 10 10 8 11 8 6 6 6 5 5 5 6 6 6 6 6 6 6 7 8 15 6 12 10',
  '13 6 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 7 8 7 8 13 19 13 14 6',
  '15 5 6 5 6 5 6 6 6 5 7 7 6 6 6 5 6 7 6 5 5 6 7 7 7 7 7 15 11 14 13 28',
  '20 22 20 20 22 22 22 23 22 23 23 23 23 23 24 23 24 24 22 23 24 23 23 23 23 21 22 23 22 23 23 24',
  '22 21 20 22 22 23 23 21 23 22 22 24 21 22 23 23 21 21 22 21 23 22 23 23 20 22 22 22 23 22 22 23',
  '26 26 20 19 22 23 22 25 26 26 26 27 27 26 24 25 19 21 26 27 27 26 27 24 21 21 26 26 28 27 27 27',
  '20 24 20 21 22 21 21 23 22 22 25 25 24 24 26 23 26 27 26 26 27 27 27 27 27 28 27 27 27 27 27 26',
  '30',
]
  .join(' ')
  .split(' ')
  .map(Number)

const WORD_BITS_MIN = 5
const WORD_BITS_MAX = 30
const END_OF_STRING = 256

/** By length of a word: the least one, how many there are, and where their symbols begin in `SYMBOLS`. */
const FIRST = new Uint32Array(WORD_BITS_MAX + 1)
const COUNT = new Uint16Array(WORD_BITS_MAX + 1)
const OFFSET = new Uint16Array(WORD_BITS_MAX + 1)
const SYMBOLS = new Uint16Array(CODE_LENGTHS.length)
fillTables()

function fillTables(): void {
  let first = 0
  let offset = 0
  for (let bits = 0; bits <= WORD_BITS_MAX; bits++) {
    FIRST[bits] = first
    OFFSET[bits] = offset
    for (const [symbol, length] of CODE_LENGTHS.entries()) if (length === bits) SYMBOLS[offset++] = symbol
    COUNT[bits] = offset - OFFSET[bits]!
    first = (first + COUNT[bits]!) * 2
  }
}

/** Of the text of `bytes` from `start` to `end`, in latin1. Throws on what no encoder writes. */
export function decodeHuffman(bytes: Uint8Array, start: number, end: number): string {
  // The shortest word has five bits.
  const text = Buffer.allocUnsafe(Math.floor(((end - start) * 8) / WORD_BITS_MIN))
  let length = 0
  let word = 0
  let bits = 0
  for (let at = start; at < end; at++) {
    const byte = bytes[at]!
    for (let shift = 7; shift >= 0; shift--) {
      word = word * 2 + ((byte >> shift) & 1)
      bits++
      if (bits < WORD_BITS_MIN) continue
      if (bits > WORD_BITS_MAX) throw malformed('invalid Huffman code')
      const place = word - FIRST[bits]!
      if (place < 0 || place >= COUNT[bits]!) continue
      const symbol = SYMBOLS[OFFSET[bits]! + place]!
      if (symbol === END_OF_STRING) throw malformed('Huffman string contains the end-of-string symbol')
      text[length++] = symbol
      word = 0
      bits = 0
    }
  }
  // What fills the last byte are the first bits of the end-of-string symbol: ones.
  if (bits > 7 || word !== 2 ** bits - 1) throw malformed('invalid Huffman padding')
  return text.toString('latin1', 0, length)
}

const malformed = (what: string): ConnectionError =>
  new ConnectionError(CODE.compressionError, `invalid header block: ${what}`)

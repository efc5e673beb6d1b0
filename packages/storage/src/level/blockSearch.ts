import { copyPart } from '@kvorum/model'
import { KEY_TAG_BYTES } from './tableFormat.js'
import { UNPACKED, UNPACKED_BYTES_MAX, unpackTo } from './unpacker.js'

/** A value; null: the key was deleted. */
export type Found = Uint8Array | null | 'absent'

const HEAD_BYTES_MAX = 9
const DELETED = 0

const BYTES = UNPACKED
/** Of the entry at hand, with its tag. */
const KEY = new Uint8Array(UNPACKED_BYTES_MAX)
const cursor = { at: 0 }

/**
 * Finds the newest version of a key in the data block that is being unpacked. Its entries are like those of an index
 * (tableFormat.ts), sorted by key, newer versions first. The offsets behind them begin with four zeros, which no entry does.
 */
export function findInBlock(wanted: Uint8Array): Found {
  let same = 0
  unpackTo(HEAD_BYTES_MAX)
  for (cursor.at = 0; ;) {
    const shared = varint()
    const rest = varint()
    const valueBytes = varint()
    if (shared + rest === 0) return 'absent'
    const restAt = cursor.at
    cursor.at += rest + valueBytes
    unpackTo(cursor.at + HEAD_BYTES_MAX)
    for (let i = 0; i < rest; i++) KEY[shared + i] = BYTES[restAt + i]!
    const length = shared + rest - KEY_TAG_BYTES
    const common = Math.min(length, wanted.length)
    same = Math.min(same, shared, common)
    while (same < common && KEY[same] === wanted[same]) same++
    const order = same < common ? KEY[same]! - wanted[same]! : length - wanted.length
    if (order > 0) return 'absent'
    if (order === 0) return KEY[length] === DELETED ? null : copyPart(BYTES, restAt + rest, cursor.at)
  }
}

function varint(): number {
  for (let value = 0, shift = 0; ; shift += 7) {
    const byte = BYTES[cursor.at++]!
    value |= (byte & 0x7f) << shift
    if (byte < 0x80) return value
  }
}

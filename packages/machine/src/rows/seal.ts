import { type Checksum, checksumOf, shiftCrc, type Sum, MalformedError, getU32, putU32 } from '@kvorum/model'
import { CorruptRecordError } from './corrupt.js'

/**
 * Every row value starts with a CRC-32 over the row's key and everything behind the CRC, then a format. The key
 * is covered, so that a row that turns up under another key is noticed as well.
 */
export const SEAL_BYTES = 5
const ROW_FORMAT = 1

const crcOfRow = (checksum: Checksum, rowKey: Uint8Array, row: Uint8Array): number =>
  checksumOf(checksum, row, 4, row.length, checksumOf(checksum, rowKey, 0, rowKey.length, 0))

/** Finishes a row whose first SEAL_BYTES bytes were left free; the CRC also stands for the row in the digest. */
export function sealRow(checksum: Checksum, rowKey: Uint8Array, row: Buffer): number {
  row[4] = ROW_FORMAT
  const crc = crcOfRow(checksum, rowKey, row)
  putU32(row, 0, crc)
  return crc
}

/** The same for a row that lies in a block, its value behind its key. */
export function sealInBlock(
  checksum: Checksum,
  block: Buffer,
  keyStart: number,
  valueStart: number,
  end: number,
): number {
  block[valueStart + 4] = ROW_FORMAT
  const crc = checksumOf(
    checksum,
    block,
    valueStart + 4,
    end,
    checksumOf(checksum, block, keyStart, valueStart, 0),
  )
  putU32(block, valueStart, crc)
  return crc
}

export function checkSeal(checksum: Checksum, rowKey: Uint8Array, row: Uint8Array): void {
  if (row.length < SEAL_BYTES) throw new CorruptRecordError(rowKey, `${row.length} bytes are not a row`)
  if (getU32(row, 0) !== crcOfRow(checksum, rowKey, row)) {
    throw new CorruptRecordError(rowKey, 'checksum mismatch')
  }
  if (row[4] !== ROW_FORMAT) throw new MalformedError(`row format ${row[4]} is not known`)
}

/** A row of a few fields, for which speed does not matter. */
export function sealedRow(
  checksum: Checksum,
  rowKey: Uint8Array,
  body: Uint8Array,
): { value: Uint8Array; crc: number } {
  const row = Buffer.allocUnsafe(SEAL_BYTES + body.length)
  row.set(body, SEAL_BYTES)
  return { crc: sealRow(checksum, rowKey, row), value: row }
}

const FORMAT_BYTE = Buffer.of(ROW_FORMAT)

/** The CRC that `sealedRow` would give a body with this sum. */
export function crcOfSummed(checksum: Checksum, rowKey: Uint8Array, body: Sum): number {
  const crc = checksumOf(checksum, FORMAT_BYTE, 0, 1, checksumOf(checksum, rowKey, 0, rowKey.length, 0))
  return (shiftCrc(crc, body.length) ^ body.crc) >>> 0
}

export function openRow(checksum: Checksum, rowKey: Uint8Array, row: Uint8Array): Uint8Array {
  checkSeal(checksum, rowKey, row)
  return row.subarray(SEAL_BYTES)
}

import { CIPHER_BYTES, type DiskCipher } from '../encryption/cipher.js'
import { RECORD_KINDS, type RecordKind } from './format.js'
import { payloadBytes, putPayload, type LogItem } from './items.js'

/**
 * Entries are what users have written, so a log with a cipher writes them as records of other kinds, whose payload is the
 * usual one encrypted. It is bound to the kind of the record and its group.
 */
const ENCRYPTED = { entries: 'encryptedEntries', moved: 'encryptedMoved' } as const

const PLAIN = new Map<number, number>(
  Object.entries(ENCRYPTED).map(([plain, encrypted]) => [
    RECORD_KINDS[encrypted],
    RECORD_KINDS[plain as keyof typeof ENCRYPTED],
  ]),
)

/** Of a kind of encrypted records, the one that they stand for. */
export const plainKind = (kind: number): number => PLAIN.get(kind) ?? kind

const isEncrypted = (kind: number): boolean => PLAIN.has(kind)

/** Whether records of this kind hold entries that are not encrypted. */
export const isPlainEntries = (kind: number): boolean =>
  kind === RECORD_KINDS.entries || kind === RECORD_KINDS.moved

export interface Written {
  readonly kind: RecordKind
  /** Bytes of the payload. */
  readonly length: number
}

export const writtenAs = (item: LogItem, cipher: DiskCipher | null): Written =>
  cipher !== null && (item.kind === 'entries' || item.kind === 'moved')
    ? { kind: ENCRYPTED[item.kind], length: payloadBytes(item) + CIPHER_BYTES }
    : { kind: item.kind, length: payloadBytes(item) }

/** Writes the payload of a record of this kind; see `writtenAs`. */
export function putWritten(
  bytes: Buffer,
  offset: number,
  item: LogItem,
  { kind, length }: Written,
  cipher: DiskCipher | null,
): void {
  if (cipher === null || !isEncrypted(RECORD_KINDS[kind])) {
    putPayload(bytes, offset, item)
    return
  }
  const text = Buffer.allocUnsafe(length - CIPHER_BYTES)
  putPayload(text, 0, item)
  bytes.set(cipher.encrypt(text, aboutRecord(RECORD_KINDS[kind], 'group' in item ? item.group : 0)), offset)
}

/** The payload as the plain kind has it; null: it cannot be decrypted here. */
export const readPayload = (
  kind: number,
  group: number,
  payload: Buffer,
  cipher: DiskCipher | null,
): Buffer | null =>
  isEncrypted(kind) ? (cipher?.decrypt(payload, aboutRecord(kind, group)) ?? null) : payload

function aboutRecord(kind: number, group: number): Buffer {
  const about = Buffer.allocUnsafe(9)
  about.writeUInt8(kind, 0)
  about.writeBigUInt64BE(BigInt(group), 1)
  return about
}

import { DELIMITED, VARINT } from './schema.js'
import type { WireWriter } from './wireWriter.js'

/** Single fields, for the codecs that are written out by hand. A field at its default is left out, as protobuf has it. */

export const varintTag = (field: number): number => field * 8 + VARINT
export const bytesTag = (field: number): number => field * 8 + DELIMITED

export function writeCount(out: WireWriter, field: number, value: number | undefined): void {
  if ((value ?? 0) === 0) return
  out.count(value!)
  out.varint(varintTag(field))
}

export const writeFlag = (out: WireWriter, field: number, value: boolean | undefined): void =>
  writeCount(out, field, value ? 1 : 0)

export function writeId(out: WireWriter, field: number, value: bigint | undefined): void {
  if (!value) return
  out.id(value)
  out.varint(varintTag(field))
}

export function writeBytes(out: WireWriter, field: number, value: Uint8Array | undefined): void {
  if (!value || value.length === 0) return
  out.bytes(value)
  out.varint(bytesTag(field))
}

export function writeText(out: WireWriter, field: number, value: string | undefined): void {
  if (!value) return
  out.string(value)
  out.varint(bytesTag(field))
}

/** Makes a field of what has been written since the writer had the length `before`. */
export function enclose(out: WireWriter, field: number, before: number): void {
  out.varint(out.length - before)
  out.varint(bytesTag(field))
}

import { decodeMessage, encodeMessage, type Row } from './generalCodec.js'
import { HOT_DECODERS, type HotDecoder } from './hotDecoders.js'
import { HOT_ENCODERS, type HotEncoder } from './hotEncoders.js'
import type { Init } from './init.js'
import { fromJson, toJson, type JsonRecord } from './json.js'
import type { Messages } from './messages.js'
import { planFor, type MessageName } from './schema.js'
import { WireReader } from './wireReader.js'

export { NESTING_MAX } from './generalCodec.js'
export type { Init } from './init.js'

/** Decoded byte strings are views of the input: copy what outlives the request. */
export interface Codec<Message> {
  readonly name: MessageName
  encode(message: Init<Message>): Uint8Array
  /** Throws MalformedError. */
  decode(bytes: Uint8Array): Message
  toJson(message: Init<Message>): JsonRecord
  /** Of a parsed JSON value. Throws MalformedError. */
  fromJson(value: unknown): Message
}

export function codec<Name extends MessageName>(name: Name): Codec<Messages[Name]> {
  const plan = planFor(name)
  const hotEncode: HotEncoder<Messages[Name]> | undefined = HOT_ENCODERS[name]
  const hotDecode: HotDecoder<Messages[Name]> | undefined = HOT_DECODERS[name]
  return {
    name,
    encode: hotEncode ?? (message => encodeMessage(plan, message as Row)),
    decode: bytes =>
      hotDecode?.(new WireReader(bytes), bytes.length) ?? (decodeMessage(plan, bytes) as Messages[Name]),
    toJson: message => toJson(plan, message as Row),
    fromJson: value => fromJson(plan, value) as Messages[Name],
  }
}

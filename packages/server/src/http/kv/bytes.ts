import { isUtf8 } from 'node:buffer'
import { isBase64, MalformedError } from '@kvorum/model'
import type { Shape } from './shape.js'

/** Keys and values in JSON: text where they are UTF-8, and else `{"base64":"/w=="}`, as `kvorum export` writes them. */
export type WrittenBytes = string | { readonly base64: string }

export const writtenBytes = (bytes: Uint8Array): WrittenBytes => {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return isUtf8(buffer) ? buffer.toString('utf8') : { base64: buffer.toString('base64') }
}

/** Half a character, which UTF-8 cannot hold. */
const HALF = /\p{Surrogate}/u

export const bytes: Shape<Uint8Array> = {
  schema: {
    description: 'Text, or bytes in base64.',
    anyOf: [
      { type: 'string' },
      {
        type: 'object',
        properties: { base64: { type: 'string' } },
        required: ['base64'],
        additionalProperties: false,
      },
    ],
  },
  optional: false,
  read: (found, where) => {
    if (typeof found === 'string' && !HALF.test(found)) return Buffer.from(found, 'utf8')
    const { base64, ...rest } = (found ?? {}) as Readonly<Record<string, unknown>>
    if (typeof base64 === 'string' && isBase64(base64) && Object.keys(rest).length === 0)
      return Buffer.from(base64, 'base64')
    throw new MalformedError(`${where} must be text or {"base64":"..."}`)
  },
}

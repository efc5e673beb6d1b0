import { isBase64 } from '@kvorum/model'
import { isText, toByteText } from '../byteText.js'
import { SAVE_AS_UTF8 } from '../inputLines.js'
import { accepted, rejected, type Parsed } from '../parsed.js'

/** A key and its value. */
export interface Pair {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

export interface ReadPair extends Pair {
  /** A field of the line other than "key" and "value", if it has any. */
  readonly otherField: string | undefined
}

/** One line of JSON: `{"key":"a","value":"b"}`, where bytes that are no UTF-8 stand as `{"base64":"/w=="}`. */
export const pairLine = ({ key, value }: Pair): string =>
  JSON.stringify({ key: written(key), value: written(value) })

const written = (bytes: Uint8Array): string | { readonly base64: string } => {
  const text = toByteText(bytes)
  return isText(text) ? text : { base64: Buffer.from(bytes).toString('base64') }
}

/** The end of a sentence that begins with the line's number says what is wrong. */
export function parsePairLine(line: string): Parsed<ReadPair> {
  // First, because a cut may fall inside a character.
  if (line.startsWith('{"') && !/\},?$/.test(line.trimEnd()))
    return rejected('is not JSON: it does not end with }, so it was cut short or broken into several lines')
  if (!isText(line) || /^\ufffe|\0/.test(line)) return rejected(`is not UTF-8: ${SAVE_AS_UTF8}`)
  if (line.trim() === '{') return rejected(`starts an object of several lines; ${onePerLine('.')}`)
  if (/^\s*\[\s*(\{|$)/.test(line)) return rejected(`starts an array; ${onePerLine("'.[]'")}`)
  let found: unknown
  try {
    found = JSON.parse(line)
  } catch {
    return rejected('is not JSON; a line is {"key":"...","value":"..."}')
  }
  const { key, value } = (found ?? {}) as { readonly key?: unknown; readonly value?: unknown }
  if (typeof key === 'string' && isBase64(key) && Object.hasOwn(found!, 'mod_revision'))
    return rejected(
      'has "mod_revision" like the output of get -w json, whose keys and values are in base64; ' +
        'convert it with jq -c \'{key: {base64: .key}, value: {base64: (.value // "")}}\', or remove that field if they are text',
    )
  const [keyBytes, valueBytes] = [bytesOf(key), bytesOf(value)]
  if (keyBytes === null || keyBytes.length === 0)
    return rejected('has no "key" that is text or {"base64":"..."}')
  if (valueBytes === null) return rejected('has no "value" that is text or {"base64":"..."}')
  const otherField = Object.keys(found!).find(name => name !== 'key' && name !== 'value')
  return accepted({ key: keyBytes, value: valueBytes, otherField })
}

const onePerLine = (filter: string): string =>
  `each line must be one {"key":"...","value":"..."}, which jq -c ${filter} makes of it`

function bytesOf(found: unknown): Uint8Array | null {
  if (typeof found === 'string') return isText(found) ? Buffer.from(found, 'utf8') : null
  const base64 = (found as { readonly base64?: unknown } | null | undefined)?.base64
  return typeof base64 === 'string' && isBase64(base64) ? Buffer.from(base64, 'base64') : null
}

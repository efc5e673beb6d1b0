import { bytesText } from './format.js'
import { hexLines, textOf } from './bytes.js'

export type Form = 'text' | 'json' | 'hex'

/** More of a value is not shown: it would keep the browser busy. */
export const SHOWN_BYTES = 64 * 1024

/** Deeper levels are not indented further: the spaces of a small value could add up to gigabytes. */
const INDENTS_MAX = 32

export interface Shown {
  readonly text: string
  /** A sentence about what is left out; '': nothing is. */
  readonly note: string
}

/** Null: it is no JSON, or a plain number or word, which is no different as text. */
function jsonOf(text: string): object | null {
  try {
    const value = JSON.parse(text) as unknown
    return typeof value === 'object' ? value : null
  } catch {
    return null
  }
}

/** The forms that a value can be shown in, the most telling one first. */
export function formsOf(value: Uint8Array): readonly Form[] {
  const text = textOf(value)
  if (text === null) return ['hex']
  const isJson = value.length <= SHOWN_BYTES && jsonOf(text) !== null
  return isJson ? ['json', 'text', 'hex'] : ['text', 'hex']
}

export function shownAs(value: Uint8Array, form: Form): Shown {
  const part = value.subarray(0, SHOWN_BYTES)
  const note =
    value.length > SHOWN_BYTES
      ? `These are the first ${bytesText(SHOWN_BYTES)} of ${bytesText(value.length)}.`
      : ''
  if (form === 'hex') return { text: hexLines(part), note }
  // The cut may go through a letter.
  const text = textOf(part) ?? new TextDecoder().decode(part, { stream: true })
  return { text: form === 'json' ? indented(text) : text, note }
}

/**
 * The same JSON on lines of its own. Numbers and doubled names stay as they were written, which they would not if it was
 * read and written again.
 */
export function indented(json: string): string {
  let depth = 0
  const line = (): string => `\n${'  '.repeat(Math.min(depth, INDENTS_MAX))}`
  return json.replaceAll(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{[]|[}\]]|,|:|\s+/g, part => {
    if (/^[{[]\s*[}\]]$/.test(part)) return part.replaceAll(/\s/g, '')
    switch (part) {
      case '{':
      case '[':
        depth++
        return part + line()
      case '}':
      case ']':
        depth--
        return line() + part
      case ',':
        return part + line()
      case ':':
        return ': '
      default:
        return part.startsWith('"') ? part : ''
    }
  })
}

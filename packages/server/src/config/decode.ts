import { accepted, rejected, type Parsed } from './flag.js'

/**
 * Text of a file as editors save it: UTF-8, or UTF-16 as on Windows, with the mark at its beginning that tells, and with
 * any line ends.
 */
export function decodeText(content: string | Uint8Array): Parsed<string> {
  try {
    const text =
      typeof content === 'string'
        ? content
        : new TextDecoder(encodingOf(content), { fatal: true }).decode(content)
    return accepted(text.replace(/\r\n?/g, '\n').replace(WEB_SPACES, plainSpaces))
  } catch {
    return rejected('is not UTF-8: save it as UTF-8.')
  }
}

/** What is copied from a web page may have spaces that no parser takes for such, before a key or behind it. */
const WEB_SPACES = /(^|:)[ \u00a0]+/gm
const plainSpaces = (found: string): string => found.replaceAll('\u00a0', ' ')

function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8'
}

import { fromByteText, isText, toByteText } from '../byteText.js'
import { unescape } from '../format/quote.js'

/** A word as it is meant, and where it begins in the text. */
export interface Word {
  readonly text: string
  readonly from: number
}

export type Split =
  | { readonly kind: 'words'; readonly words: readonly Word[] }
  /**
   * A quote is open, or a backslash ends the text: there is more to come. `last` is what there is of the last word, and `quote`
   * is the open quote, or '' for a backslash.
   */
  | { readonly kind: 'open'; readonly words: readonly Word[]; readonly last: Word; readonly quote: string }
  | { readonly kind: 'refused'; readonly reason: string }

/** Ordinary characters are matched in runs: one repetition of a group for each would overflow the stack in a large value. */
const PIECE =
  /'([^']*)'|"([^"\\]*(?:\\[\s\S][^"\\]*)*)"|\$'([^'\\]*(?:\\[\s\S][^'\\]*)*)'|\\([\s\S])|([^ \t-\r'"\\$|&;<>]+|\$(?!'))/y
const OPERATOR = /[|&;<>]/
/** Not \s: a no-break or ideographic space is part of a word. */
const SPACE = /[ \t-\r]/
const BLANK = /(?:[ \t-\r]|\\\n)+/y

/**
 * Words as a POSIX shell splits and quotes them: '...', "...", backslashes, $'...' with escapes such as \n and \xff, and comments
 * behind #. Nothing is expanded, so that $ and * stand for themselves. Words are text that keeps every byte.
 */
export function splitLine(line: string): Split {
  const words: Word[] = []
  for (let at = skipBlank(line, 0); at < line.length; at = skipBlank(line, at)) {
    const from = at
    let text = ''
    while (at < line.length && !SPACE.test(line[at]!)) {
      if (OPERATOR.test(line[at]!)) return refusedOperator(line[at]!)
      PIECE.lastIndex = at
      const match = PIECE.exec(line)
      if (match === null) {
        const rest = line.slice(at)
        const quote = /^(\$?'|")/.exec(rest)?.[0] ?? ''
        return { kind: 'open', words, last: { text: text + openText(rest), from }, quote }
      }
      const piece = textOf(match)
      if (piece === null) return { kind: 'refused', reason: `${match[0]} has an invalid escape` }
      text += piece
      at += match[0].length
    }
    words.push({ text, from })
  }
  return { kind: 'words', words }
}

/** Blanks, continued lines, and comments. */
function skipBlank(line: string, from: number): number {
  BLANK.lastIndex = from
  const at = from + (BLANK.exec(line)?.[0].length ?? 0)
  if (line[at] !== '#') return at
  const end = line.indexOf('\n', at)
  return end < 0 ? line.length : skipBlank(line, end)
}

function textOf([, literal, quoted, escaped, character, bare]: RegExpExecArray): string | null {
  if (quoted !== undefined) return withoutBackslashes(quoted)
  if (character !== undefined) return character === '\n' ? '' : character
  if (escaped === undefined) return literal ?? bare ?? ''
  const bytes = unescape(escaped)
  return bytes === null ? null : toByteText(bytes)
}

const withoutBackslashes = (quoted: string): string =>
  quoted.replace(/\\([$`"\\\n])/g, (_, character: string) => (character === '\n' ? '' : character))

const openText = (rest: string): string =>
  rest[0] === '"' ? withoutBackslashes(rest.slice(1)) : rest.replace(/^(\$?'|\\)/, '')

const refusedOperator = (found: string): Split => ({
  kind: 'refused',
  reason: `${found} is not quoted, and pipes, redirections and command lists are not supported here; quote it, or use kvorum in your shell`,
})

const PLAIN = /^[\w./:=@%+,-]+$/

/** The word in a form that `splitLine` and shells read as this text. */
export function quoteWord(text: string): string {
  if (PLAIN.test(text)) return text
  if (Array.from(text).some(isUnshowable)) return `$'${Array.from(text, escapeCharacter).join('')}'`
  return `'${text.replaceAll("'", "'\\''")}'`
}

/** A control character, or a byte that is not text. */
const isUnshowable = (character: string): boolean =>
  character < ' ' || character === '\x7f' || !isText(character)

const escapeCharacter = (character: string): string =>
  character === "'" || character === '\\'
    ? `\\${character}`
    : isUnshowable(character)
      ? `\\x${Buffer.from(fromByteText(character)).toString('hex')}`
      : character

import { splitLine, type Split, type Word } from '../shell/words.js'
import { candidatesFor, type Completer } from './candidates.js'
import type { Candidate } from './names.js'
import { readTyped } from './typed.js'

export interface Found {
  readonly found: readonly Candidate[]
  /** What they replace, as it was typed. */
  readonly raw: string
  /** The shell knows better which files there are. */
  readonly isFile: boolean
}

/** What can stand at the end of a line, which is what was typed behind the name of the program up to the cursor. */
export async function candidatesAfter(completer: Completer, line: string): Promise<Found> {
  const split = splitLine(line)
  if (split.kind === 'refused') return { found: [], raw: '', isFile: false }
  const last = lastWord(line, split)
  const before = split.words.filter(({ from }) => from < last.from).map(({ text }) => text)
  const words = before[0] === 'kvorum' ? before.slice(1) : before
  const found = await candidatesFor(completer, words, last.text)
  const isFile = !last.text.startsWith('-') && readTyped(completer.commands, words).kind === 'file'
  return { found, raw: line.slice(last.from), isFile }
}

/** An empty one behind a blank. */
function lastWord(line: string, split: Exclude<Split, { readonly kind: 'refused' }>): Word {
  if (split.kind === 'open') return split.last
  const last = split.words.at(-1)
  return last === undefined || /(^|[^\\])[ \t-\r]$/.test(line) ? { text: '', from: line.length } : last
}

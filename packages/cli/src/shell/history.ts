import { appendFileSync, chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { quoteWord } from './words.js'

const LINES_MAX = 1000
const OWNER_ONLY = 0o600

/** Lines that were typed, the newest first, as node:readline has them. */
export interface History {
  readonly lines: readonly string[]
  add(line: string, words: readonly string[]): void
}

/** `path` '': only until the shell ends. What cannot be written is told once and keeps nobody from working. */
export function openHistory(path: string, say: (line: string) => void): History {
  const lines = path === '' ? [] : readLines(path)
  let isKept = path !== ''
  return {
    lines,
    add: (line, words) => {
      // The rule of bash: who begins with a blank wants nothing to be remembered.
      if (/^\s/.test(line) || words.length === 0 || hasSecret(words)) return
      const kept = line.includes('\n') ? words.map(quoteWord).join(' ') : line
      if (kept === lines[0]) return
      lines.unshift(kept)
      if (lines.length > LINES_MAX) lines.pop()
      if (!isKept) return
      try {
        appendFileSync(path, `${kept}\n`, { mode: OWNER_ONLY })
      } catch (error) {
        isKept = false
        say(`The history cannot be saved to ${path} (${(error as NodeJS.ErrnoException).code}).`)
      }
    },
  }
}

function readLines(path: string): string[] {
  try {
    // Run by root, the chmod below would lock everybody else out of /dev/null.
    if (!statSync(path).isFile()) return []
    const all = readFileSync(path, 'utf8').split('\n').filter(Boolean)
    const newest = all.slice(-LINES_MAX)
    chmodSync(path, OWNER_ONLY)
    if (all.length > 2 * LINES_MAX) writeFileSync(path, `${newest.join('\n')}\n`, { mode: OWNER_ONLY })
    return newest.reverse()
  } catch {
    return []
  }
}

const SECRET_FLAG = /^--?[a-z-]*(password|token)/
const USER_FLAG = /^--?(dest-)?user(=|$)/

/** A password or a token may be among them. */
export function hasSecret(words: readonly string[]): boolean {
  const isUserAdded = words.includes('user') && words.includes('add')
  return words.some(
    (word, at) =>
      SECRET_FLAG.test(word) ||
      (word.includes(':') && (isUserAdded || USER_FLAG.test(word) || USER_FLAG.test(words[at - 1] ?? ''))),
  )
}

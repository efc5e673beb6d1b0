import { createInterface } from 'node:readline'

export interface Question {
  /** Stands before what is typed. */
  readonly prompt: string
  /** The newest first. */
  readonly history: readonly string[]
  /** Discards what is left of a paste, as a terminal does with its unread input after Ctrl-C. */
  readonly discardsPasted?: boolean
  /** What can stand in the place of the end of `line`: of what was typed up to the cursor. */
  readonly complete: (line: string) => Promise<[candidates: string[], replaced: string]>
}

/** `interrupted`: by Ctrl-C. `ended`: by Ctrl-D. */
export type Typed =
  { readonly kind: 'line'; readonly line: string } | { readonly kind: 'interrupted' | 'ended' }

/** node:readline replaces bytes that are not UTF-8 with U+FFFD, so such a line is not what was typed. */
export const hasLostBytes = (line: string): boolean => line.includes('\ufffd')

export const NOT_UTF8 =
  "the input is not UTF-8: set your terminal to UTF-8, or write such bytes in an argument as $'\\xe4'"

export type Prompt = (question: Question) => Promise<Typed>

/**
 * Lines that are edited at the terminal. Between two of them the terminal is as it was, so that commands and programs have it
 * to themselves. What was pasted in one go is handed out one by one.
 */
export function createPrompt(input: NodeJS.ReadStream, output: NodeJS.WriteStream): Prompt {
  const pasted: Typed[] = []
  let begun = ''
  return ({ prompt, history, discardsPasted = false, complete }) => {
    if (discardsPasted) {
      pasted.length = 0
      begun = ''
    }
    const next = pasted.shift()
    if (next !== undefined) return Promise.resolve(next)
    return new Promise(resolve => {
      // node:readline tells a pasted tab from a typed one only for the first interface on a stream.
      let isPaste = false
      const notePaste = (keys: Buffer | string): void => void (isPaste = !String(keys).endsWith('\t'))
      input.prependListener('data', notePaste)
      const lines = createInterface({
        input,
        output,
        prompt,
        terminal: true,
        history: [...history],
        historySize: Math.max(history.length + 1, 1),
        completer: (line: string, done: (error: null, found: [string[], string]) => void) => {
          if (isPaste) return done(null, [['\t'], ''])
          complete(line).then(
            found => done(null, found),
            () => done(null, [[], line]),
          )
        },
      })
      let [typed, isClosing]: [Typed | null, boolean] = [null, false]
      const take = (outcome: Typed): void => {
        if (typed !== null) return void pasted.push(outcome)
        typed = outcome
        // What came in the same piece has been taken in by then.
        setImmediate(() => {
          isClosing = true
          lines.close()
        })
      }
      lines.on('line', line => take({ kind: 'line', line }))
      lines.on('SIGINT', () => take({ kind: 'interrupted' }))
      lines.on('close', () => {
        input.off('data', notePaste)
        if (!isClosing) take({ kind: 'ended' })
        begun = typed?.kind === 'line' ? lines.line : ''
        resolve(typed ?? { kind: 'ended' })
      })
      lines.prompt()
      if (begun !== '') lines.write(begun)
      begun = ''
    })
  }
}

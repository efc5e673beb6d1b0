import { BAD_INPUT, DONE, FAILED, STOPPED } from '../exitStatus.js'
import { isUtf16, SAVE_AS_UTF8 } from '../inputLines.js'
import type { Io } from '../io.js'
import { beforeHereDocument, execute, leavesInput, statusToLeaveWith, type Shell } from './session.js'
import { splitLine } from './words.js'

/** Runs the lines of a file or a pipe. Goes on after a failure, unless told otherwise; the status is that of the first one. */
export async function runScript(shell: Shell, stopsAtFailure: boolean): Promise<number> {
  shell.io.failOnClosedOutput?.(
    'Error: standard output was closed, so the script may not have run to its end.',
  )
  const source = shell.io.readLines()[Symbol.asyncIterator]()
  let number = 0
  const next = (): Promise<IteratorResult<string>> => {
    number++
    return source.next()
  }
  // A command that reads lines is given the next ones of the script, as in any shell.
  const lines: AsyncIterable<string> = { [Symbol.asyncIterator]: () => ({ next }) }
  const io: Io = {
    ...shell.io,
    readLines: () => lines,
    readInput: async () => null,
    closeInput: () => undefined,
    inputBytes: () => null,
    connect: options => shell.connections.connect(options),
  }
  let first = DONE
  let [begun, begunAt, quote] = ['', 0, '']
  for await (const text of lines) {
    if (number === 1 && isUtf16(text)) {
      io.say(`Error: the input is UTF-16: ${SAVE_AS_UTF8}.`)
      return BAD_INPUT
    }
    if (begun === '') begunAt = number
    const line = begun === '' ? text.replace(/^\ufeff/, '') : `${begun}${text}`
    // Splitting the whole command again after each of its lines would take minutes for a long value.
    const continued = quote === '' ? null : splitLine(`${quote}${text}`)
    const split = continued?.kind === 'open' ? continued : splitLine(line)
    begun = split.kind === 'open' ? `${line}\n` : ''
    quote = split.kind === 'open' ? split.quote : ''
    if (split.kind === 'open') continue
    const refused = split.kind === 'refused' ? split.reason : null
    const words = split.kind === 'words' ? split.words.map(word => word.text) : beforeHereDocument(line)
    const endedAt = number
    const { status, isStopped } =
      refused === null ? await runLine(shell, io, words) : { status: refuse(io, refused), isStopped: false }
    if (status === null) return statusToLeaveWith(words) ?? first
    if (status !== DONE) io.say(`That was line ${begunAt}.`)
    first ||= status
    if (isStopped) return first || STOPPED
    if (first !== DONE && stopsAtFailure) return first
    if (leavesInput(shell, words, status, number > endedAt)) {
      io.say('The script stops here, because the next lines may be the input of that command.')
      return first
    }
  }
  if (begun === '') return first
  return first || refuse(io, `the input ends inside a quote, in the command that starts on line ${begunAt}`)
}

interface Outcome {
  readonly status: number | null
  readonly isStopped: boolean
}

/** A command that handles signals does so only while it runs, and they are meant for the whole script. */
async function runLine(shell: Shell, io: Io, words: readonly string[]): Promise<Outcome> {
  const over = new AbortController()
  const signals: AbortSignal[] = []
  const interruption = (): AbortSignal => {
    const signal = io.interruption(over.signal)
    signals.push(signal)
    return signal
  }
  const status = await execute(shell, { ...io, interruption }, words)
  over.abort()
  return { status, isStopped: signals.some(({ aborted }) => aborted) }
}

function refuse(io: Io, reason: string): number {
  io.say(`Error: ${reason}.`)
  return FAILED
}

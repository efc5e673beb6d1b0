import { BAD_INPUT, DONE, FAILED } from '../exitStatus.js'
import type { Io } from '../io.js'
import { flagsLast } from '../leadingFlags.js'
import { execute, withoutProgram, type Shell } from './session.js'
import { splitLine } from './words.js'

/** Runs the lines of a file or a pipe. Goes on after a failure, unless told otherwise; the status is that of the first one. */
export async function runScript(shell: Shell, stopsAtFailure: boolean): Promise<number> {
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
  let [begun, begunAt] = ['', 0]
  for await (const text of lines) {
    if (begun === '') begunAt = number
    const line = `${begun}${text}`
    const split = splitLine(line)
    begun = split.kind === 'open' ? `${line}\n` : ''
    if (split.kind === 'open') continue
    const refused = split.kind === 'refused' ? split.reason : null
    const words = split.kind === 'words' ? split.words.map(word => word.text) : []
    const endedAt = number
    const status = refused === null ? await execute(shell, io, words) : refuse(io, refused)
    if (status === null) return first
    if (status !== DONE) io.say(`That was line ${begunAt}.`)
    first ||= status
    if (first !== DONE && stopsAtFailure) return first
    if (leavesInput(words, status, number > endedAt)) {
      io.say('The script stops here, because the next lines may be the input of that command.')
      return first
    }
  }
  if (begun === '') return first
  return first || refuse(io, `the input ends inside a quote, in the command that starts on line ${begunAt}`)
}

/** Run as commands, the rest of a transaction would carry out both of its branches. */
function leavesInput(words: readonly string[], status: number, hasRead: boolean): boolean {
  if (status === DONE) return false
  const [name] = flagsLast(withoutProgram(words), 1)
  return name === 'import' || (name === 'txn' && (status === BAD_INPUT || !hasRead))
}

function refuse(io: Io, reason: string): number {
  io.say(`Error: ${reason}.`)
  return FAILED
}

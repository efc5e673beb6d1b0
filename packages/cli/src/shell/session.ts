import { nearest } from '@kvorum/model'
import { asNodeTells } from '../byteText.js'
import type { Command } from '../command.js'
import { completionTimeout, connectionFor } from '../completion/connection.js'
import { BAD_INPUT, DONE, FAILED, STOPPED } from '../exitStatus.js'
import type { Io } from '../io.js'
import { flagsLast } from '../leadingFlags.js'
import { completeLine } from './complete.js'
import type { Connections } from './connections.js'
import type { History } from './history.js'
import { runInterruptibly } from './interactive.js'
import { hasLostBytes, NOT_UTF8, type Prompt, type Typed } from './prompt.js'
import { splitLine } from './words.js'

export interface Shell {
  readonly io: Io
  readonly commands: readonly Command[]
  readonly connections: Connections
  run(io: Io, argv: readonly string[]): Promise<number>
  /** Runs this program again, for what takes a process of its own. */
  readonly program: readonly string[]
}

const LEAVING = new Set(['exit', 'quit'])
const STATUS_MAX = 255
const PROMPT = 'kvorum> '
const MORE = '> '
const IGNORED = 'ignored> '

const withoutProgram = (line: readonly string[]): readonly string[] =>
  line[0] === 'kvorum' ? line.slice(1) : line

/** One command; null: the shell is to be left. Never rejects. */
export async function execute(shell: Shell, io: Io, line: readonly string[]): Promise<number | null> {
  const argv = withoutProgram(line)
  const [first] = argv
  if (first === undefined) return DONE
  if (LEAVING.has(first)) return null
  if (first === 'shell') {
    io.say('Error: you are already in the shell.')
    return FAILED
  }
  // They last, and take signals and the end of the process for themselves.
  if (first === 'dev' || first === 'server') {
    const failure = await io.runProgram([...shell.program, ...argv.map(asNodeTells)], {})
    return failure?.status ?? DONE
  }
  return shell.run(io, argv)
}

/** The 3 of `exit 3`; null if the line gives no status. */
export function statusToLeaveWith(line: readonly string[]): number | null {
  const [, given = ''] = withoutProgram(line)
  return /^\d+$/.test(given) ? Math.min(Number(given), STATUS_MAX) : null
}

/** Run as commands, the rest of a transaction would carry out both of its branches. */
export function leavesInput(
  { commands }: Shell,
  words: readonly string[],
  status: number,
  hasRead: boolean,
): boolean {
  if (status === DONE) return false
  const [typed = ''] = flagsLast(withoutProgram(words), 1)
  const name = nearest(
    typed,
    commands.map(command => command.name.split(' ')[0]!),
  )
  return name === 'import' || (name === 'txn' && (status === BAD_INPUT || !hasRead))
}

/** The words before the `<<` of a refused line; none if it does not start a here-document. */
export function beforeHereDocument(line: string): string[] {
  const split = splitLine(line.slice(0, Math.max(0, line.indexOf('<<'))))
  return split.kind === 'words' ? split.words.map(({ text }) => text) : []
}

/** At a terminal. Ends with Ctrl-D. */
export async function converse(shell: Shell, prompt: Prompt, history: History): Promise<number> {
  const { io, commands, connections } = shell
  const timeoutMs = completionTimeout(io.env)
  const completer = {
    commands,
    connect: connectionFor(io.env, options => connections.connect(options)),
    timeoutMs,
  }
  let [begun, wasStopped] = ['', false]
  for (;;) {
    const typed = await prompt({
      prompt: begun === '' ? PROMPT : MORE,
      history: history.lines,
      discardsPasted: wasStopped,
      complete: line => completeLine(completer, line),
    })
    wasStopped = false
    if (typed.kind === 'ended' && begun === '') break
    if (typed.kind !== 'line') {
      io.say('')
      begun = ''
      continue
    }
    const line = `${begun}${typed.line}`
    const split = splitLine(line)
    begun = split.kind === 'open' ? `${line}\n` : ''
    if (split.kind === 'refused') {
      io.say(`Error: ${split.reason}.`)
      if (leavesInput(shell, beforeHereDocument(line), FAILED, false)) await ignoreInput(io, prompt)
    }
    if (split.kind !== 'words') continue
    const words = split.words.map(({ text }) => text)
    if (hasLostBytes(line)) {
      io.say(`Error: ${NOT_UTF8}.`)
      if (leavesInput(shell, words, BAD_INPUT, false)) await ignoreInput(io, prompt)
      continue
    }
    history.add(line, words)
    const forget = io.onInterrupt(() => (wasStopped = true))
    const exitStatus = await runTyped(shell, prompt, words).finally(forget)
    if (exitStatus !== null) return exitStatus
  }
  io.say('')
  return DONE
}

/** No process ends with it. */
const LEFT = -1

/** The status with which the shell ends; null: it goes on. */
async function runTyped(shell: Shell, prompt: Prompt, words: readonly string[]): Promise<number | null> {
  const { io, connections } = shell
  const read = new Set<Typed['kind']>()
  const noting: Prompt = async question => {
    const typed = await prompt(question)
    read.add(typed.kind)
    return typed
  }
  const over = new AbortController()
  const terminations: AbortSignal[] = []
  const status = await runInterruptibly(io, connections, noting, async own => {
    // A command that ends by itself gets to do so, but SIGTERM and SIGHUP are meant for the whole shell.
    const interruption = (): AbortSignal => {
      const termination = io.termination(over.signal)
      terminations.push(termination)
      return AbortSignal.any([own.interruption(), termination])
    }
    const ended = await execute(shell, { ...own, interruption }, words)
    return ended ?? LEFT
  })
  over.abort()
  if (terminations.some(({ aborted }) => aborted)) return STOPPED
  if (status === LEFT) return statusToLeaveWith(words) ?? DONE
  const isInputOver = status === STOPPED || read.has('ended')
  if (!isInputOver && leavesInput(shell, words, status, read.has('line'))) await ignoreInput(io, prompt)
  return null
}

/** A paste may arrive in pieces, so only the user can tell where it ends. */
async function ignoreInput(io: Io, prompt: Prompt): Promise<void> {
  io.say(
    'The next lines are ignored, because they may be the input of that command. Press Ctrl-C to continue.',
  )
  let typed: Typed
  do typed = await prompt({ prompt: IGNORED, history: [], complete: async line => [[], line] })
  while (typed.kind === 'line')
  io.say('')
}

import { asNodeTells } from '../byteText.js'
import type { Command } from '../command.js'
import { completionTimeout, connectionFor } from '../completion/connection.js'
import { DONE, FAILED } from '../exitStatus.js'
import type { Io } from '../io.js'
import { completeLine } from './complete.js'
import type { Connections } from './connections.js'
import type { History } from './history.js'
import { runInterruptibly } from './interactive.js'
import type { Prompt } from './prompt.js'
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
const PROMPT = 'kvorum> '
const MORE = '> '

export const withoutProgram = (line: readonly string[]): readonly string[] =>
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

/** At a terminal. Ends with Ctrl-D. */
export async function converse(shell: Shell, prompt: Prompt, history: History): Promise<number> {
  const { io, commands, connections } = shell
  const timeoutMs = completionTimeout(io.env)
  const completer = {
    commands,
    connect: connectionFor(io.env, options => connections.connect(options)),
    timeoutMs,
  }
  let begun = ''
  for (;;) {
    const typed = await prompt({
      prompt: begun === '' ? PROMPT : MORE,
      history: history.lines,
      complete: line => completeLine(completer, line),
    })
    if (typed.kind === 'ended' && begun === '') break
    if (typed.kind !== 'line') {
      io.say('')
      begun = ''
      continue
    }
    const line = `${begun}${typed.line}`
    const split = splitLine(line)
    begun = split.kind === 'open' ? `${line}\n` : ''
    if (split.kind === 'refused') io.say(`Error: ${split.reason}.`)
    if (split.kind !== 'words') continue
    const words = split.words.map(({ text }) => text)
    history.add(line, words)
    const status = await runInterruptibly(io, connections, prompt, async own => {
      const ended = await execute(shell, own, words)
      return ended ?? LEFT
    })
    if (status === LEFT) return DONE
  }
  io.say('')
  return DONE
}

/** No process ends with it. */
const LEFT = -1

import { STOPPED } from '../exitStatus.js'
import type { Io, Screen } from '../io.js'
import type { Connections } from './connections.js'
import { hasLostBytes, NOT_UTF8, type Prompt } from './prompt.js'

/**
 * Runs a command that Ctrl-C ends, and nothing else with it. One that asks for the interruption ends by itself, unless Ctrl-C comes
 * again; of any other the connections are closed, and nobody hears of it any more.
 */
export async function runInterruptibly(
  io: Io,
  connections: Connections,
  prompt: Prompt,
  execute: (io: Io) => Promise<number>,
): Promise<number> {
  const stop = new AbortController()
  let [endsItself, isGone, outlivesProgram] = [false, false, false]
  let leave: (status: number) => void = () => undefined
  const left = new Promise<number>(resolve => (leave = resolve))
  const interrupt = (): void => {
    const isAgain = stop.signal.aborted
    stop.abort(new Error('stopped by Ctrl-C'))
    // Closing the connections would release the lock of a program that still runs.
    if (outlivesProgram || (endsItself && !isAgain)) return
    isGone = true
    void connections.close()
    leave(STOPPED)
  }
  const whileHere =
    <Values extends unknown[]>(act: (...values: Values) => void) =>
    (...values: Values): void => {
      if (!isGone) act(...values)
    }
  const muffled = (screen: Screen | null): Screen | null =>
    screen === null
      ? null
      : { ...screen, size: () => screen.size(), write: whileHere(text => screen.write(text)) }
  const own: Io = {
    ...io,
    ...typedInput(io, prompt, interrupt),
    write: whileHere(output => io.write(output)),
    say: whileHere(line => io.say(line)),
    screen: muffled(io.screen),
    errorScreen: muffled(io.errorScreen),
    connect: options =>
      isGone ? Promise.reject(new Error('stopped by Ctrl-C')) : connections.connect(options),
    runProgram: (command, variables, asked) => {
      outlivesProgram = asked !== undefined
      return io.runProgram(command, variables, asked).finally(() => (outlivesProgram = false))
    },
    interruption: () => {
      endsItself = true
      return stop.signal
    },
  }
  const forget = io.onInterrupt(interrupt)
  try {
    return await Promise.race([execute(own), left])
  } finally {
    forget()
  }
}

/** What a command reads is typed line by line, and ended by Ctrl-D. */
function typedInput(
  io: Io,
  prompt: Prompt,
  interrupt: () => void,
): Pick<Io, 'inputBytes' | 'readInput' | 'readLines' | 'closeInput'> {
  const nextLine = async (): Promise<string | null> => {
    const typed = await prompt({ prompt: '', history: [], complete: async line => [[], line] })
    if (typed.kind === 'interrupted') interrupt()
    return typed.kind === 'line' ? typed.line : null
  }
  async function* readLines(): AsyncGenerator<string, void, undefined> {
    for (let line; (line = await nextLine()) !== null;) {
      if (!hasLostBytes(line)) yield line
      else {
        io.say('This line is not UTF-8. The rest of the input is ignored; press Ctrl-D to end it.')
        // Otherwise it would run as commands.
        while ((await nextLine()) !== null);
        throw new Error(NOT_UTF8)
      }
    }
  }
  return {
    readLines,
    closeInput: () => undefined,
    inputBytes: () => null,
    readInput: async () => {
      io.say('Type the value, then Ctrl-D on a line of its own.')
      const lines: string[] = []
      for await (const line of readLines()) lines.push(line)
      return lines.length === 0 ? null : Buffer.from(`${lines.join('\n')}\n`)
    },
  }
}

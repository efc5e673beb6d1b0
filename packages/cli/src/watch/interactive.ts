import { parseArguments } from '../arguments.js'
import { FAILED } from '../exitStatus.js'
import type { Connection, WatchControl } from '../connection.js'
import type { Printer } from '../format/printer.js'
import type { Io } from '../io.js'
import { accepted, rejected, type Parsed } from '../parsed.js'
import { splitWords } from '../txn/words.js'
import { followWatch } from './follow.js'
import { planWatch, WATCH_FLAGS, type WatchPlan } from './plan.js'

type Line = WatchPlan | 'progress'

/**
 * Watches what the lines of the standard input say, all at a time: `watch <key> ...` as on a command line, and
 * `progress`, which asks up to which revision everything has been told. Ends with the input, or when a command fails.
 */
export async function watchInteractively(io: Io, connection: Connection, out: Printer): Promise<number> {
  const controls: WatchControl[] = []
  const over = new AbortController()
  const watching: Connection = {
    ...connection,
    watch: (request, control) => until(over.signal, connection.watch(request, control)),
  }
  const ended = new Promise<void>((resolve, reject) => {
    const begin = (plan: WatchPlan): void => {
      const control: WatchControl = { askProgress: null }
      controls.push(control)
      followWatch(io, watching, out, plan, control).then(end => {
        if (end === 'commandFailed') resolve()
      }, reject)
    }
    const read = async (): Promise<void> => {
      for await (const line of io.readLines()) {
        if (over.signal.aborted) return
        const parsed = parseLine(line, io)
        if (!parsed.ok) io.say(`Invalid command ${line} (${parsed.reason})`)
        else if (parsed.value === 'progress') for (const { askProgress } of controls) askProgress?.()
        else begin(parsed.value)
      }
      io.say('Error: end of input; all watches are closed.')
    }
    read().then(resolve, reject)
  })
  try {
    await ended
    return FAILED
  } finally {
    over.abort()
    io.closeInput()
  }
}

/** In the shell the connection stays open, and its watches with it. */
async function* until<Value>(
  over: AbortSignal,
  source: AsyncIterable<Value>,
): AsyncGenerator<Value, void, undefined> {
  for await (const value of source) {
    if (over.aborted) return
    yield value
  }
}

function parseLine(line: string, { env }: Io): Parsed<Line> {
  const words = splitWords(line)
  if (!words.ok) return words
  const [name, ...argv] = words.value
  if (name === 'progress' && argv.length === 0) return accepted('progress')
  if (name !== 'watch') return rejected('each line must be watch <key> ..., or progress')
  const args = parseArguments(WATCH_FLAGS, argv)
  return args.ok ? planWatch(args.value, env) : args
}

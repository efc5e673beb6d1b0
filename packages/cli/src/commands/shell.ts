import { homedir } from 'node:os'
import { join } from 'node:path'
import { defineClientCommand, type Command } from '../command.js'
import { text, toggle, type FlagValues } from '../flag.js'
import { endpointsOf } from '../globals.js'
import type { Io } from '../io.js'
import { accepted } from '../parsed.js'
import { Connections } from '../shell/connections.js'
import { withFlags } from '../shell/defaults.js'
import { openHistory } from '../shell/history.js'
import { runScript } from '../shell/script.js'
import { converse, type Shell } from '../shell/session.js'

const FLAGS = {
  history: text(
    'file',
    "History file; '' disables it. Lines with passwords or a leading space are not saved.",
    join('~', '.kvorum_history'),
  ),
  'stop-on-error': toggle('In a script, stop at the first command that fails.'),
} as const

const DETAILS = `Connection flags and -w are given once, when you start the shell, and apply to every command that does not override
them; a command that does not have that format prints as usual.

At a terminal: Tab completes commands, flags, keys and other names. Ctrl-C stops the running command and the rest
of a paste. Ctrl-D ends a command's input, or exits. Words are quoted as in a POSIX shell, $'\\xff\\n' included.
Nothing is expanded, and there are no pipes: | & ; < and > must be quoted.

From a file or a pipe it runs each line in turn, even after a failure; its status is then that of the first command
that failed. Commands that read lines, such as txn, read the next ones. Ctrl-C or SIGTERM stops the script, and so
does a closed output, with status 1.

After a failed import or a mistyped txn, the next lines may be its input, so they are not run: a script stops, and at
a terminal they are ignored until you press Ctrl-C.`

/** `commands` and `run` are passed in, because the list of all commands includes this one. */
export const shell = (commands: () => readonly Command[], run: Shell['run']): Command =>
  defineClientCommand<typeof FLAGS, FlagValues<typeof FLAGS>>({
    name: 'shell',
    usage: '[flags] [< script]',
    summary: 'Runs commands interactively or from a script, without the word kvorum, over one connection.',
    details: DETAILS,
    flags: FLAGS,
    formats: ['simple', 'json', 'fields', 'table', 'protobuf'],
    rest: { least: 0, most: 0 },
    prepare: ({ flags }) => accepted(flags),
    run: async (io, globals, flags) => {
      const own: Io = { ...io, env: withFlags(io.env, globals) }
      const connections = new Connections(options => io.connect(options))
      const program = [process.execPath, process.argv[1] ?? '']
      const shared: Shell = { io: own, commands: commands(), connections, run, program }
      try {
        if (io.prompt === null) return await runScript(shared, flags['stop-on-error'])
        io.say(
          `Commands go to ${endpointsOf(globals).join(', ')}. Type help to list them, or Ctrl-D to exit.`,
        )
        const path = flags.history.replace(/^~(?=[/\\])/, homedir())
        return await converse(
          shared,
          io.prompt,
          openHistory(path, line => io.say(line)),
        )
      } finally {
        await connections.close()
      }
    },
  })

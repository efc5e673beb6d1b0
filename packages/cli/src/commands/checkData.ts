import { checkMembers } from '../check/members.js'
import { defineClientCommand } from '../command.js'
import { DONE, FAILED } from '../exitStatus.js'
import { text, type FlagValues } from '../flag.js'
import type { GlobalValues } from '../globals.js'
import type { Io } from '../io.js'
import { loadServer } from '../loadServer.js'
import { accepted, rejected } from '../parsed.js'
import { startProgress } from '../progress.js'

const FLAGS = {
  'data-dir': text('path', 'Check the files of this stopped member instead of a running cluster.'),
  'encryption-key-file': text('file', 'Keys of an encrypted data directory.'),
} as const

type Flags = FlagValues<typeof FLAGS>

interface Checked {
  readonly found: { readonly problems: readonly string[] }
  /** The last line, for either result. */
  readonly passed: string
  readonly failed: string
}

export const checkData = defineClientCommand<typeof FLAGS, Flags>({
  name: 'check',
  usage: '[--data-dir <path>] [flags]',
  summary: 'Looks for damaged data, in a running cluster or in the files of a stopped member.',
  details:
    'In a running cluster, each voting member reads all keys and their history, and the results are compared. A member that\n' +
    'finds damage repairs itself. With --data-dir, every log record and every row is verified, and nothing is changed.\n' +
    'The status is 0 only if everything was checked and is intact. To measure speed and memory: check perf, check datascale.',
  flags: FLAGS,
  formats: ['simple', 'json'],
  rest: { least: 0, most: 1 },
  prepare: ({ flags, rest: [word] }) =>
    word === undefined
      ? accepted(flags)
      : rejected(`did you mean "check perf", "check datascale" or "check --data-dir ${word}"`, FAILED),
  run: async (io, globals, flags) => {
    const { found, passed, failed } = await (flags['data-dir'] === ''
      ? online(io, globals)
      : offline(io, flags))
    const isIntact = found.problems.length === 0
    const lines = isIntact ? [passed] : [...found.problems, failed]
    io.write(`${globals['write-out'] === 'json' ? JSON.stringify(found) : lines.join('\n')}\n`)
    return isIntact ? DONE : FAILED
  },
})

async function online(io: Io, globals: GlobalValues): Promise<Checked> {
  const found = await checkMembers(io, globals)
  return {
    found,
    passed: `The data is intact and the same on ${found.members.join(', ')}, up to revision ${found.revision}.`,
    failed: 'Run kvorum doctor for details about the members.',
  }
}

async function offline(
  io: Io,
  { 'data-dir': path, 'encryption-key-file': keyFile }: Flags,
): Promise<Checked> {
  const { checkDirectory } = await loadServer()
  const progress = startProgress(io, 'rows')
  const found = await checkDirectory(path, keyFile, amount => progress.tell({ amount })).finally(() =>
    progress.clear(),
  )
  return {
    found,
    passed: `No damage found in ${path}: ${found.logEntries} log entries, ${found.rows} rows.`,
    failed:
      'If the other members are healthy, start this one: it repairs itself, or its log says how to replace it.',
  }
}

import { defineClientCommand, type Command } from '../command.js'
import { DONE, FAILED } from '../exitStatus.js'
import { Explained } from '../explained.js'
import { toggle } from '../flag.js'
import { quote } from '../format/quote.js'
import type { Io } from '../io.js'
import { ESCAPED_FLAG, givenBytes, keyRange, RANGE_FLAGS, type RequestedRange } from '../keyRange.js'
import { pairLine } from '../lines/pairLine.js'
import { accepted, rejected } from '../parsed.js'
import { differences, sameValue, type Difference } from '../past/differences.js'
import { moment, revisionOf, type Moment } from '../past/moment.js'
import { Reverter } from '../past/revert.js'
import { versionsOf, type Version } from '../past/versions.js'
import { withConnection } from '../session.js'

const history = defineClientCommand<typeof ESCAPED_FLAG, Uint8Array>({
  name: 'history',
  usage: '<key> [flags]',
  summary: 'Prints every version of a key since the last compaction, the newest first.',
  details:
    'The first word of a line is the revision, for get --rev. With -w json each line is an object; a deletion has no value.',
  flags: ESCAPED_FLAG,
  rest: { least: 1, most: 1, areBytes: true },
  formats: ['simple', 'json'],
  prepare: ({ rest, flags }) => givenBytes(rest[0]!, flags),
  run: (io, globals, key) =>
    withConnection(io, globals, async connection => {
      const { versions, compacted } = await versionsOf(connection, key)
      const line = globals['write-out'] === 'json' ? versionJson : versionText
      for (const version of versions.toReversed()) io.write(`${line(version)}\n`)
      if (compacted > 0) io.say(`The history before revision ${compacted} has been compacted.`)
    }),
})

const versionText = ({ revision, kv }: Version): string =>
  kv === null ? `${revision}  deleted` : `${revision}  version ${kv.version}  ${quote(kv.value)}`

const versionJson = ({ revision, kv }: Version): string => {
  if (kv === null) return JSON.stringify({ revision })
  const { value } = JSON.parse(pairLine(kv)) as { value: unknown }
  return JSON.stringify({ revision, version: kv.version, value })
}

const DIFF_FLAGS = {
  ...RANGE_FLAGS,
  from: moment('The earlier revision, or a time.'),
  to: moment('The later revision, or a time. Default: the newest.'),
} as const

interface Compared {
  readonly range: RequestedRange
  readonly from: Moment
  readonly to: Moment
}

const NEWEST: Moment = { kind: 'revision', revision: 0 }

const isMissing = (when: Moment | null): when is null =>
  when === null || (when.kind === 'revision' && when.revision === 0)

const diff = defineClientCommand<typeof DIFF_FLAGS, Compared>({
  name: 'diff',
  usage: '<key> [range-end] --from <revision or time> [flags]',
  summary: 'Prints the keys that differ between two revisions or times.',
  details:
    'Lines have the format of kvorum export, with "- " before the old value and "+ " before the new one.\n' +
    'The status is 0 whether there are differences or not.',
  flags: DIFF_FLAGS,
  rest: { least: 1, most: 2, areBytes: true },
  formats: ['simple'],
  prepare: args => {
    const range = keyRange(args)
    const { from, to } = args.flags
    if (!range.ok) return range
    if (isMissing(from)) return rejected('--from is missing: the revision or time to compare with')
    return accepted({ range: range.value, from, to: to ?? NEWEST })
  },
  run: (io, globals, { range, from, to }) =>
    withConnection(io, globals, async connection => {
      const [older, newer] = [
        await revisionOf(connection, from, range.key),
        await revisionOf(connection, to, range.key),
      ]
      for await (const difference of differences(connection, range, older, newer, sameValue))
        await print(io, difference)
    }),
})

const linesOf = ({ before, after }: Difference): string =>
  (before === null ? '' : `- ${pairLine(before)}\n`) + (after === null ? '' : `+ ${pairLine(after)}\n`)

async function print(io: Io, difference: Difference): Promise<void> {
  io.write(linesOf(difference))
  await io.drained?.()
}

const REVERT_FLAGS = {
  ...RANGE_FLAGS,
  to: moment('The revision to go back to, or a time.'),
  'dry-run': toggle('Print what would change, as kvorum diff does, and change nothing.'),
} as const

interface Reverted {
  readonly range: RequestedRange
  readonly to: Moment
  readonly isTrial: boolean
}

const revert = defineClientCommand<typeof REVERT_FLAGS, Reverted>({
  name: 'revert',
  usage: '<key> [range-end] --to <revision or time> [flags]',
  summary: 'Sets keys back to an earlier revision or time, and deletes keys that were created since.',
  details:
    'Up to 100 keys change at once, more in several steps. Keys that somebody else changes meanwhile stay as they are,\n' +
    'and the status is 1. A key gets its old lease back, unless that has ended.',
  flags: REVERT_FLAGS,
  rest: { least: 1, most: 2, areBytes: true },
  formats: ['simple'],
  prepare: args => {
    const range = keyRange(args)
    if (!range.ok) return range
    const { to } = args.flags
    if (isMissing(to)) return rejected('--to is missing: the revision or time to go back to')
    return accepted({ range: range.value, to, isTrial: args.flags['dry-run'] })
  },
  run: (io, globals, { range, to: when, isTrial }) =>
    withConnection(io, globals, async connection => {
      const to = await revisionOf(connection, when, range.key)
      const reverter = new Reverter(connection)
      const found = differences(connection, range, to, 0, (before, now) => reverter.isReverted(before, now))
      if (!isTrial) return revertAll(io, reverter, found, to)
      for await (const { key, before, after } of found) await print(io, { key, before: after, after: before })
      return DONE
    }),
})

const LEASE_DENIED =
  'To give a key its old lease back, you also need write permission for all other keys of that lease.'

async function revertAll(
  io: Io,
  reverter: Reverter,
  found: AsyncIterable<Difference>,
  to: number,
): Promise<number> {
  const keys = (): string => `${reverter.reverted} ${reverter.reverted === 1 ? 'key' : 'keys'}`
  try {
    for await (const difference of found) await reverter.take(difference)
    await reverter.flush()
    io.say(`Reverted ${keys()} to revision ${to}.`)
  } catch (error) {
    const notes = reverter.isLeaseDenied ? [LEASE_DENIED] : []
    if (reverter.reverted > 0)
      notes.push(`The revert is incomplete: it stopped after setting ${keys()} back to revision ${to}.`)
    throw notes.length === 0 ? error : new Explained(error, notes.join('\n'))
  } finally {
    for (const key of reverter.withoutLease)
      io.say(`Warning: ${quote(key)} will no longer expire, because its lease has ended.`)
    for (const key of reverter.changedMeanwhile)
      io.say(`Skipped, because another client has just changed it: ${quote(key)}`)
    for (const key of reverter.tooLarge)
      io.say(
        `Skipped, because its old value is too large for a conditional write under the server's --max-request-bytes: ${quote(key)}`,
      )
    if (reverter.tooLarge.length > 0)
      io.say(
        `To write one without the condition and without its lease: kvorum diff KEY --from ${to} | sed -n 's/^- //p' | kvorum import`,
      )
  }
  return reverter.changedMeanwhile.length + reverter.tooLarge.length === 0 ? DONE : FAILED
}

export const pastCommands: readonly Command[] = [history, diff, revert]

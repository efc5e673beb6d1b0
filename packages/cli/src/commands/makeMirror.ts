import { concatBytes, EMPTY, prefixEnd } from '@kvorum/model'
import { defineClientCommand } from '../command.js'
import { DESTINATION_FLAGS, destinationOf, withDestination } from '../destination.js'
import { FAILED } from '../exitStatus.js'
import { count, duration, key, text, toggle, type FlagValues } from '../flag.js'
import { quote } from '../format/quote.js'
import type { Io } from '../io.js'
import { ESCAPED_FLAG, givenBytes, keyRange, type RequestedRange } from '../keyRange.js'
import { mirror, type MirrorPlan, type Told } from '../mirror/mirror.js'
import { checkNotOwnSource } from '../mirror/ownSource.js'
import { runLasting } from '../mirror/runLasting.js'
import { accepted, rejected, type Parsed } from '../parsed.js'
import { startProgress } from '../progress.js'
import { withConnection } from '../session.js'

const OPS_MAX = 128
const TELL_MS = 30_000
const AGAIN_MS = 250

const FLAGS = {
  ...ESCAPED_FLAG,
  prefix: key('Copy only keys with this prefix.'),
  'dest-prefix': key('Prefix of the keys in the destination, instead of --prefix.'),
  'no-dest-prefix': toggle('Remove the prefix in the destination.'),
  rev: count('revision', 'Copy only changes from this revision on; 0 copies existing keys first.'),
  name: text(
    'name',
    'Save progress in the destination under this name, and resume from there after a restart.',
  ),
  replace: toggle(
    'With --name: a new mirror may overwrite and delete the keys that the destination has there.',
  ),
  'compare-every': duration(
    'With --name: how often to compare all keys and correct what differs; 0s: never.',
    0,
  ),
  'max-txn-ops': count('n', 'Maximum number of keys in a transaction of the destination.', OPS_MAX),
  ...DESTINATION_FLAGS,
} as const

type Flags = FlagValues<typeof FLAGS>

interface Prepared {
  readonly plan: MirrorPlan
  readonly destination: string
  readonly flags: Flags
}

export const makeMirror = defineClientCommand<typeof FLAGS, Prepared>({
  name: 'make-mirror',
  usage: '<destination> [flags]',
  summary: 'Copies keys to another cluster, and then every change, until you stop it.',
  details:
    'Prints the number of written keys every 30 seconds. Leases are not copied: keys in the destination stay until\n' +
    'they are deleted at the source.\n\n' +
    'With --name it can be stopped and started at any time, and it owns its key range in the destination: any key the\n' +
    'source does not have is deleted there.',
  flags: FLAGS,
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [destination = ''], flags }) => {
    const plan = planOf(flags)
    return plan.ok ? withDestination(destination, { plan: plan.value, flags }) : plan
  },
  run: async (io, globals, { plan: silent, destination, flags }) => {
    const plan = reportingSkipped(io, silent)
    const there = await destinationOf(io, globals, destination, flags)
    return withConnection(io, globals, source =>
      withConnection(io, there, async target => {
        const from = givenPrefix(flags)
        const to = silent.target(from)
        const check = await checkNotOwnSource(io, source, target, { from, to, name: flags.name })
        if (flags.name !== '') {
          const lasting = { name: flags.name, replaces: flags.replace, compareMs: flags['compare-every'] }
          const sides = [
            { connection: source, range: plan.range },
            { connection: target, range: below(to) },
          ] as const
          return runLasting(io, ...sides, { ...plan, ...lasting })
        }
        let copied = 0
        const progress = startProgress(io, 'keys')
        const timer = setInterval(() => {
          progress.clear()
          io.write(`${copied}\n`)
        }, TELL_MS)
        try {
          const told: Told = {
            copied: (keys, total) => {
              copied += keys
              progress.tell({ amount: copied, share: total === null ? undefined : copied / total })
            },
            again: (reason, failures) => {
              progress.clear()
              if (failures === 1) io.say(`The destination refuses a write; trying again (${reason}).`)
              return io.pause(AGAIN_MS)
            },
          }
          await mirror(source, target, plan, told, check)
          return FAILED
        } finally {
          clearInterval(timer)
          progress.clear()
        }
      }),
    )
  },
})

/** The same plan, which says so the first time that it meets the key that cannot be copied. */
function reportingSkipped(io: Io, plan: MirrorPlan): MirrorPlan {
  let isReported = false
  const target = (found: Uint8Array): Uint8Array => {
    const mapped = plan.target(found)
    if (mapped.length > 0 || isReported) return mapped
    isReported = true
    io.say(`The key ${quote(found)} is not copied, because it would be empty without its prefix.`)
    return mapped
  }
  return { ...plan, target }
}

const ZERO = Uint8Array.of(0)

const below = (prefix: Uint8Array): RequestedRange => ({
  key: prefix.length === 0 ? ZERO : prefix,
  range_end: prefixEnd(prefix) ?? ZERO,
})

function givenPrefix(flags: Flags): Uint8Array {
  const prefix = givenBytes(flags.prefix, flags)
  return prefix.ok ? prefix.value : EMPTY
}

function planOf(flags: Flags): Parsed<MirrorPlan> {
  const [prefix, given] = [givenBytes(flags.prefix, flags), givenBytes(flags['dest-prefix'], flags)]
  if (!prefix.ok) return prefix
  if (!given.ok) return given
  if (flags.name === '' && (flags.replace || flags['compare-every'] > 0))
    return rejected('--replace and --compare-every need --name')
  if (flags.name !== '' && flags.rev > 1) return rejected('--rev and --name cannot be combined')
  if (flags['no-dest-prefix'] && given.value.length > 0)
    return rejected('--dest-prefix and --no-dest-prefix cannot be combined')
  const range = keyRange({ rest: [flags.prefix], flags: { ...flags, prefix: true, 'from-key': false } })
  if (!range.ok) return range
  const own = prefix.value
  const other = flags['no-dest-prefix'] ? EMPTY : given.value.length > 0 ? given.value : own
  return accepted({
    range: range.value,
    // Everything that is there has the changes of the first revision in it.
    from: flags.rev <= 1 ? 0 : flags.rev,
    opsMax: Math.max(1, flags['max-txn-ops']),
    target: found => concatBytes(other, found.subarray(own.length)),
  })
}

import { EMPTY } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import { isText } from '../byteText.js'
import { defineClientCommand, type Command } from '../command.js'
import { DONE, FAILED } from '../exitStatus.js'
import type { Connection, HeldLock } from '../connection.js'
import { Explained } from '../explained.js'
import { count, toggle } from '../flag.js'
import { printAnswer } from '../format/answer.js'
import { createPrinter, printPair, type Printer } from '../format/printer.js'
import type { Io } from '../io.js'
import { ESCAPED_FLAG, givenBytes } from '../keyRange.js'
import { accepted, rejected } from '../parsed.js'
import { withConnection } from '../session.js'
import { observeElection } from '../watch/election.js'
import { printRangeFields } from './get.js'

const RANGE = 'etcdserverpb.KV/Range'

const TTL_FLAG = {
  ttl: count('seconds', 'Seconds until others can take over if this process loses its connection.', 10),
} as const

const LOCK_FLAGS = { ...ESCAPED_FLAG, ...TTL_FLAG } as const

interface LockPlan {
  readonly name: Uint8Array
  readonly ttl: number
  readonly command: readonly string[]
}

const lock = defineClientCommand<typeof LOCK_FLAGS, LockPlan>({
  name: 'lock',
  usage: '<name> [command ...] [flags]',
  summary: 'Waits for a lock, and holds it while a command runs, or until you stop it.',
  details:
    'The command gets ETCD_LOCK_KEY and ETCD_LOCK_REV in its environment. Put -- before a command with flags. SIGTERM\n' +
    'and SIGHUP are passed on to the command, and the lock is held until it ends. SIGINT is ignored, because\n' +
    'Ctrl-C reaches the command directly.\n' +
    'Without a command, the key of the lock is printed as soon as the lock is held.',
  flags: LOCK_FLAGS,
  rest: { least: 1, most: Infinity, areBytes: true },
  prepare: ({ rest: [written = '', ...command], flags }) => {
    const name = givenBytes(written, flags)
    if (!name.ok) return name
    if (!command.every(isText)) return rejected('the command must be UTF-8')
    return accepted({ name: name.value, ttl: flags.ttl, command })
  },
  run: (io, globals, { name, ttl, command }) =>
    withConnection(io, globals, async connection => {
      const stop = io.interruption()
      const held = await connection.lock(name, { ttl, value: EMPTY, signal: stop })
      if (command.length > 0) return runLocked(io, held, command, stop)
      await showHeld(createPrinter(io, globals), connection, held)
      return holdUntil(io, held, stop)
    }),
})

async function runLocked(
  io: Io,
  held: HeldLock,
  command: readonly string[],
  stop: AbortSignal,
): Promise<number> {
  const variables = {
    ETCD_LOCK_KEY: Buffer.from(held.key).toString('utf8'),
    ETCD_LOCK_REV: String(held.revision),
  }
  const failure = await io.runProgram(command, variables, stop)
  if (held.signal.aborted)
    io.say('Error: the lock was lost while the command ran, and another client may have taken it.')
  if (failure !== null) {
    io.say(`Error: the command ${command[0]} ${failure.reason}.`)
    await held
      .release()
      .catch(() => io.say('Warning: the lock could not be released, and ends with its TTL.'))
    // As etcdctl: whoever asks for the status means the command.
    return failure.status
  }
  await held.release().catch((error: unknown) => {
    throw new Explained(
      error,
      `The command ${command[0]} succeeded, but the lock could not be released. It ends with its TTL.`,
    )
  })
  return held.signal.aborted ? FAILED : DONE
}

/** A key as `kvorum get` prints it. */
const show = (out: Printer, response: pb.RangeResponse): void =>
  printAnswer(out, RANGE, response, {
    fields: () => printRangeFields(out, response),
    simple: () => {
      for (const kv of response.kvs) printPair(out, kv)
    },
  })

/** Releases the lock if that fails: the shell keeps the connection, which would renew it for ever. */
async function showHeld(out: Printer, connection: Connection, held: HeldLock): Promise<void> {
  try {
    show(out, await connection.call(RANGE, { key: held.key }))
  } catch (error) {
    await held.release().catch(() => undefined)
    throw error
  }
}

async function holdUntil(io: Io, held: HeldLock, stop: AbortSignal): Promise<number> {
  const either = AbortSignal.any([stop, held.signal])
  if (!either.aborted) await new Promise(resolve => either.addEventListener('abort', resolve, { once: true }))
  if (held.signal.aborted) {
    // The client has the id in decimal, which no command accepts.
    const cause = (held.signal.reason as Error).message.replace(/\blease \d+/, 'its lease')
    io.say(`Error: the lock or leadership was lost (${cause}). Another client may have it now.`)
    return FAILED
  }
  await held.release()
  return DONE
}

const ELECT_FLAGS = {
  ...ESCAPED_FLAG,
  ...TTL_FLAG,
  listen: toggle('Print the current leader and every change, without being a candidate (also -l).'),
} as const

interface ElectPlan {
  readonly name: Uint8Array
  readonly ttl: number
  /** Null: to listen. */
  readonly proposal: Uint8Array | null
}

const elect = defineClientCommand<typeof ELECT_FLAGS, ElectPlan>({
  name: 'elect',
  usage: '<name> <proposal> | <name> --listen',
  summary: 'Waits to be elected and leads until you stop it, or prints the leader.',
  flags: ELECT_FLAGS,
  rest: { least: 1, most: 2, areBytes: true },
  prepare: ({ rest: [written = '', proposed], flags }) => {
    if ((proposed === undefined) !== flags.listen) return rejected('give either a proposal or --listen')
    const name = givenBytes(written, flags)
    const proposal = givenBytes(proposed ?? '', flags)
    if (!name.ok) return name
    if (!proposal.ok) return proposal
    return accepted({ name: name.value, ttl: flags.ttl, proposal: flags.listen ? null : proposal.value })
  },
  run: (io, globals, { name, ttl, proposal }) =>
    withConnection(io, globals, async connection => {
      const out = createPrinter(io, globals)
      if (proposal === null) return observeElection(connection, name, response => show(out, response))
      const stop = io.interruption()
      const held = await connection.lock(name, { ttl, value: proposal, signal: stop })
      await showHeld(out, connection, held)
      return holdUntil(io, held, stop)
    }),
})

export const lockCommands: readonly Command[] = [lock, elect]

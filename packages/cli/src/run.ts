import { suggestion } from '@kvorum/model'
import { type Command } from './command.js'
import { DONE, FAILED, NOT_LET_IN } from './exitStatus.js'
import { authCommands } from './commands/auth.js'
import { backupCommands } from './commands/backup.js'
import { checkCommands } from './commands/check.js'
import { checkConfig } from './commands/checkConfig.js'
import { completion } from './commands/completion.js'
import { del } from './commands/del.js'
import { dev } from './commands/dev.js'
import { doctor } from './commands/doctor.js'
import { downgradeCommands } from './commands/downgrade.js'
import { endpointCommands } from './commands/endpoint.js'
import { events } from './commands/events.js'
import { followCommands } from './commands/follow.js'
import { get } from './commands/get.js'
import { hashkv } from './commands/hashkv.js'
import { leaseCommands } from './commands/lease.js'
import { lockCommands } from './commands/lock.js'
import { makeMirror } from './commands/makeMirror.js'
import { maintenanceCommands } from './commands/maintenance.js'
import { memberCommands } from './commands/member.js'
import { migrate } from './commands/migrate.js'
import { nodeCommands } from './commands/node.js'
import { options } from './commands/options.js'
import { put } from './commands/put.js'
import { recover } from './commands/recover.js'
import { roleCommands } from './commands/role.js'
import { server } from './commands/server.js'
import { serviceCommands } from './commands/service.js'
import { shardCommands } from './commands/shard.js'
import { shell } from './commands/shell.js'
import { snapshotCommands } from './commands/snapshot.js'
import { pastCommands } from './commands/past.js'
import { transferCommands } from './commands/transfer.js'
import { txn } from './commands/txn.js'
import { userCommands } from './commands/user.js'
import { version, VERSION } from './commands/version.js'
import { watch } from './commands/watch.js'
import { Explained } from './explained.js'
import type { Io } from './io.js'
import { flagsLast } from './leadingFlags.js'

export const COMMANDS: readonly Command[] = [
  dev,
  server,
  checkConfig,
  put,
  get,
  del,
  watch,
  txn,
  ...lockCommands,
  ...leaseCommands,
  ...authCommands,
  ...userCommands,
  ...roleCommands,
  ...memberCommands,
  ...nodeCommands,
  ...shardCommands,
  ...serviceCommands,
  ...backupCommands,
  ...snapshotCommands,
  recover,
  ...transferCommands,
  ...pastCommands,
  hashkv,
  migrate,
  ...maintenanceCommands,
  ...endpointCommands,
  doctor,
  events,
  ...downgradeCommands,
  makeMirror,
  ...followCommands,
  ...checkCommands,
  shell(() => COMMANDS, run),
  completion(() => COMMANDS),
  options,
  version,
]

/** Words that people know a command by, beside its name. */
const SAME: Readonly<Record<string, string>> = { compact: 'compaction' }

/** What other stores and shells call a command. The nearest spelling would mislead: for `set`, it is `get`. */
const ELSEWHERE: ReadonlyMap<string, string> = new Map([
  ['set', 'put'],
  ['delete', 'del'],
  ['rm', 'del'],
  ...['ls', 'list', 'keys'].map(word => [word, "get --prefix --keys-only ''"] as const),
])

/** Runs one command line; resolves to the status of the process. */
export async function run(io: Io, given: readonly string[]): Promise<number> {
  const one = flagsLast(given, 1)
  const argv = COMMANDS.some(({ name }) => name.startsWith(`${one[0]} `)) ? flagsLast(one, 2) : one
  const [first, second = ''] = argv
  if (first === 'help' && second !== '') return run(io, [...argv.slice(1), '--help'])
  if (first === undefined || ['help', '--help', '-h'].includes(first)) {
    io.write(overview())
    return DONE
  }
  if (['--version', '-V'].includes(first)) {
    io.write(VERSION)
    return DONE
  }
  const typed = SAME[first] ?? first
  const command = COMMANDS.find(({ name }) => name === typed || name === `${typed} ${second}`)
  if (command === undefined) return unknown(io, first, second)
  try {
    return await command.execute(io, argv.slice(command.name.split(' ').length))
  } catch (error) {
    return report(io, error)
  }
}

function report(io: Io, thrown: unknown): number {
  const error = thrown instanceof Explained ? thrown.cause : thrown
  io.say(`Error: ${error instanceof Error ? error.message : String(error)}`)
  const more =
    effectOf(error, thrown instanceof Explained ? thrown.ifUnknown : undefined) ??
    ADVICE[String(codeOf(error))]
  if (more !== undefined) io.say(more)
  if (thrown instanceof Explained) io.say(thrown.message)
  return codeOf(error) === 'ERR_KV_AUTH_FAILED' ? NOT_LET_IN : FAILED
}

/** What to do about a refusal whose text is etcd's. */
const ADVICE: Readonly<Record<string, string>> = {
  ERR_KV_USER_NAME_EMPTY: 'The cluster requires authentication: pass --user name, or set KVORUM_USER.',
}

const codeOf = (error: unknown): unknown =>
  error instanceof Error && 'code' in error ? error.code : undefined

const CHECK_FIRST = 'The write may have been applied, or may still be. Check before you retry it.'

/** What a KvorumError says of a write; its class is loaded only where a client is. */
function effectOf(error: unknown, ifUnknown = CHECK_FIRST): string | undefined {
  const outcome = error instanceof Error && 'outcome' in error ? error.outcome : undefined
  if (outcome === 'applied') return 'The write was applied; only the response was lost.'
  return outcome === 'unknown' ? ifUnknown : undefined
}

function unknown(io: Io, first: string, second: string): number {
  const family = COMMANDS.filter(({ name }) => name.startsWith(`${first} `))
  if (family.length > 0 && ['', '--help', '-h'].includes(second)) {
    io.write(family.map(row).join(''))
    return DONE
  }
  const typed = family.length > 0 ? `${first} ${second}` : first
  const meant = ELSEWHERE.get(typed)
  const near =
    meant !== undefined
      ? ` Did you mean kvorum ${meant}?`
      : suggestion(
          typed,
          COMMANDS.map(({ name }) => name),
          name => `kvorum ${name}`,
        )
  io.say(`Error: unknown command "${typed}".${near === '' ? ' kvorum --help lists them.' : near}`)
  return FAILED
}

const NAME_WIDTH = 2 + Math.max(...COMMANDS.map(({ name }) => name.length))
const row = ({ name, summary }: Command): string => `  ${name.padEnd(NAME_WIDTH)}${summary}\n`

const overview = (): string =>
  `Usage: kvorum <command> [arguments] [flags]

${COMMANDS.map(row).join('')}
For the flags of a command: kvorum <command> --help. For the flags of all client commands: kvorum options; each can also
be set in the environment, such as --endpoints as KVORUM_ENDPOINTS or ETCDCTL_ENDPOINTS. Without endpoints, commands use the
cluster that kvorum dev runs from this folder, or 127.0.0.1:2379.
`

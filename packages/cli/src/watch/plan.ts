import type { Init, pb } from '@kvorum/protocol'
import type { Arguments } from '../arguments.js'
import { isText } from '../byteText.js'
import { count, toggle } from '../flag.js'
import type { Environment } from '../io.js'
import { keyRange, RANGE_FLAGS } from '../keyRange.js'
import { accepted, rejected, type Parsed } from '../parsed.js'

export const WATCH_FLAGS = {
  ...RANGE_FLAGS,
  rev: count('revision', 'Start with the changes of this revision; 0: only new changes.'),
  'prev-kv': toggle('Print the previous value, too.'),
  'progress-notify': toggle('Print the current revision from time to time while nothing changes.'),
  interactive: toggle('Read watches from standard input (also -i).'),
} as const

/** What is watched, and the program that runs for every change; null: none. */
export interface WatchPlan {
  readonly request: Init<pb.WatchCreateRequest>
  readonly command: readonly string[] | null
}

/** `<key> [range-end] [-- command ...]`; without a key, that of the environment. */
export function planWatch(args: Arguments<typeof WATCH_FLAGS>, env: Environment): Parsed<WatchPlan> {
  const named = keysOfEnvironment(env)
  const { keys, command } = splitAtDashes(args, named.length > 0)
  if (command?.length === 0) return rejected('a command is missing after --')
  if (command?.every(isText) === false) return rejected('the command after -- must be UTF-8')
  const rest = keys.length > 0 ? keys : named
  if (rest.length === 0) return rejected('a key is missing: watch <key> [range-end] [-- command ...]')
  if (rest.length > 2) return rejected(`"${rest[2]}" is an unexpected argument; put -- before a command`)
  if (keys.length === 0 && rest.some(each => each.includes('\ufffd')))
    return rejected('the key in the environment is not UTF-8; write it as an argument')
  const range = keyRange({ ...args, rest })
  if (!range.ok) return range
  const { rev, 'prev-kv': prev_kv, 'progress-notify': progress_notify } = args.flags
  return accepted({ request: { ...range.value, start_revision: rev, prev_kv, progress_notify }, command })
}

function keysOfEnvironment(env: Environment): string[] {
  const [key, end] = ['WATCH_KEY', 'WATCH_RANGE_END'].map(
    name => env[`KVORUM_${name}`] || env[`ETCDCTL_${name}`] || '',
  ) as [string, string]
  return key === '' ? [] : end === '' ? [key] : [key, end]
}

/** Where no key is known before the first `--`, it only ends the flags: a key may begin with a dash. */
function splitAtDashes(
  { rest, beforeDashes }: Pick<Arguments<typeof WATCH_FLAGS>, 'rest' | 'beforeDashes'>,
  isNamed: boolean,
): { readonly keys: readonly string[]; readonly command: readonly string[] | null } {
  if (beforeDashes === null) return { keys: rest, command: null }
  if (beforeDashes > 0 || isNamed)
    return { keys: rest.slice(0, beforeDashes), command: rest.slice(beforeDashes) }
  const second = rest.indexOf('--')
  return second < 0
    ? { keys: rest, command: null }
    : { keys: rest.slice(0, second), command: rest.slice(second + 1) }
}

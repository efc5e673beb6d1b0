/** What the arguments of commands name, for as far as somebody can be offered the names. */
export type Kind =
  | 'command'
  | 'key'
  | 'user'
  | 'role'
  | 'memberId'
  | 'member'
  | 'shard'
  | 'lease'
  | 'file'
  | { readonly words: readonly string[] }

const KEYS: readonly Kind[] = ['key', 'key']
const PERMISSIONS: Kind = { words: ['read', 'write', 'readwrite'] }

/** By command, in the order of its arguments. */
const ARGUMENTS: Readonly<Record<string, readonly Kind[]>> = {
  help: ['command'],
  get: KEYS,
  put: ['key'],
  del: KEYS,
  watch: KEYS,
  export: KEYS,
  history: ['key'],
  diff: KEYS,
  revert: KEYS,
  'user get': ['user'],
  'user delete': ['user'],
  'user passwd': ['user'],
  'user grant-role': ['user', 'role'],
  'user revoke-role': ['user', 'role'],
  'role get': ['role'],
  'role delete': ['role'],
  'role grant-permission': ['role', PERMISSIONS, 'key', 'key'],
  'role revoke-permission': ['role', 'key', 'key'],
  'lease revoke': ['lease'],
  'lease timetolive': ['lease'],
  'lease keep-alive': ['lease'],
  'member remove': ['memberId'],
  'member update': ['memberId'],
  'member promote': ['memberId'],
  'member replace': ['member'],
  'move-leader': ['memberId'],
  'node drain': ['member'],
  'node undrain': ['member'],
  'shard merge': ['shard', 'shard'],
  'shard move': ['shard'],
  'shard transfer': ['shard'],
  'snapshot save': ['file'],
  'snapshot status': ['file'],
  'snapshot restore': ['file'],
  'check-config': ['file'],
  hashkv: ['file'],
  completion: [{ words: ['bash', 'zsh', 'fish', 'powershell'] }],
}

export const kindOfArgument = (command: string, at: number): Kind | null => ARGUMENTS[command]?.[at] ?? null

const OF_FLAGS: Readonly<Record<string, Kind>> = {
  key: 'key',
  member: 'member',
  lease: 'lease',
  file: 'file',
  path: 'file',
  dir: 'file',
}

/** By what `--help` shows as the argument of a flag: a name from the table, or `one|or|another`. */
export const kindOfFlag = (argument: string): Kind | null =>
  argument.includes('|') ? { words: argument.split('|') } : (OF_FLAGS[argument] ?? null)

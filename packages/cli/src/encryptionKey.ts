import { text } from './flag.js'

/** For commands that write or read snapshots. */
export const KEY_FLAG = {
  'encryption-key-file': text('file', 'Keys for an encrypted snapshot, as the server takes them.'),
} as const

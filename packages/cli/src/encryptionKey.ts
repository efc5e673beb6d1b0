import { text } from './flag.js'

/** For commands that write or read snapshots. */
export const KEY_FLAG = {
  'encryption-key-file': text(
    'file',
    'Keys for an encrypted snapshot, in the same format as for the server.',
  ),
} as const

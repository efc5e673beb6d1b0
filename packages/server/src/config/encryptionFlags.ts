import { text, type Flag } from './flag.js'

export const ENCRYPTION_FLAGS = {
  'encryption-key-file': text(
    '',
    'file',
    'File with the keys that encrypt the data on disk, one per line; the first is active. Default: no encryption.',
  ),
} as const satisfies Readonly<Record<string, Flag<unknown>>>

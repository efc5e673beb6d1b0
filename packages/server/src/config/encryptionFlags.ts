import { text, type Flag } from './flag.js'

export const ENCRYPTION_FLAGS = {
  'encryption-key-file': text(
    '',
    'file',
    'Keys that the data on disk is encrypted with, one a line; the first is in use. Default: no encryption.',
  ),
} as const satisfies Readonly<Record<string, Flag<unknown>>>

import { capped, text, zeroIsDefault } from './flag.js'

/** Who may do what, and who did. */
export const AUTH_FLAGS = {
  'auth-token': text(
    'simple',
    'kind',
    'Kind of tokens: simple, or jwt,priv-key=FILE,pub-key=FILE,sign-method=RS256,ttl=5m.',
  ),
  'auth-token-ttl': zeroIsDefault(
    capped(
      300,
      { least: 0, most: 31_536_000 },
      'seconds',
      'Seconds that a simple token stays valid after its last use; it can last up to a quarter longer.',
    ),
  ),
  'audit-log': text(
    '',
    'file',
    'File for the audit log: who changed what, one JSON object per line. Default: none.',
  ),
} as const

import { resolve } from 'node:path'
import { periodOf, retentionOf } from '@kvorum/backup'
import { duration } from './duration.js'
import { accepted, integer, list, rejected, type Flag, type Parsed } from './flag.js'
import type { FlagValues } from './flags.js'

/** What a member backs up by itself, and where. */
export interface BackupPlan {
  readonly directories: readonly string[]
  /** How many of the directories may be lost. */
  readonly parity: number
  readonly everyMs: number
  /** How far back it can be gone at least; 0: to the beginning. */
  readonly keepMs: number
}

const SHORTEST_MS = 1_000

const interval = duration('1h', SHORTEST_MS, 'Time between two backups.')

/** Other durations end at hours, but backups are often daily. */
function withoutDays(given: string): string {
  const ms = periodOf(given)
  return ms === null ? given : `${ms}ms`
}

const keep: Flag<number> = {
  kind: 'duration',
  argument: 'period',
  fallback: '30d',
  help: 'Minimum time that the backups in --backup-dirs cover, such as 30d or 12h; 0 keeps all.',
  parse: given => {
    const ms = given === '0' ? 0 : retentionOf(given)
    return typeof ms === 'string' ? rejected(ms) : accepted(ms)
  },
}

export const BACKUP_FLAGS = {
  'backup-dirs': list(
    '',
    'dirs',
    'Directories for scheduled backups. Each member uses a subfolder with its name. Default: none.',
  ),
  'backup-interval': { ...interval, parse: given => interval.parse(withoutDays(given)) },
  'backup-keep': keep,
  'backup-parity': integer(
    0,
    { least: 0, most: 63 },
    'count',
    'With several directories: how many of them may be lost.',
  ),
} as const satisfies Readonly<Record<string, Flag<unknown>>>

export function parseBackups(values: FlagValues): Parsed<BackupPlan | null> {
  const directories = values['backup-dirs']
  const parity = values['backup-parity']
  if (directories.length === 0)
    return parity === 0 ? accepted(null) : rejected('--backup-parity needs --backup-dirs.')
  if (directories.length > 1 && parity === 0)
    return rejected(
      '--backup-dirs has several directories: set --backup-parity to the number that can be lost.',
    )
  if (new Set(directories.map(path => resolve(path))).size < directories.length)
    return rejected('--backup-dirs names a directory twice.')
  if (parity >= directories.length)
    return rejected(
      `--backup-parity=${parity} needs more than ${parity} directories; --backup-dirs has ${directories.length}.`,
    )
  return accepted({ directories, parity, everyMs: values['backup-interval'], keepMs: values['backup-keep'] })
}

import type { Mutant } from './mutant.js'

const IN_BACKUPS = { profile: 'backups', draw: 16 } as const

export const BACKUP_MUTANTS: readonly Mutant[] = [
  {
    id: 'M113',
    title: 'a backup goes on reading a shard whose leader has removed compacted rows',
    file: 'node/dist/reads/rowsElsewhere.js',
    text: 'reply.compactRevision !== compacted',
    replacement: 'false',
    ...IN_BACKUPS,
    seeds: [8],
  },
  {
    id: 'M114',
    title: 'a leader removes the compacted rows that it has promised to keep for a backup',
    file: 'node/dist/reads/keptHistory.js',
    text: 'keptOf(group).find(({ index }) => request.index <= index)',
    replacement: 'group.compacting.kept.find(({ index }) => request.index <= index)',
    also: [
      { file: 'node/dist/reads/keptHistory.js', text: 'keptOf(group)[0]?.revision ?? ', replacement: '' },
    ],
    ...IN_BACKUPS,
    seeds: [41],
    breaks: 'I69',
  },
  {
    id: 'M115',
    title: 'a backup reads the state store before it has all that was applied',
    file: 'node/dist/reads/holds.js',
    text: ' && flushed.applied >= applied',
    replacement: '',
    ...IN_BACKUPS,
    seeds: [2],
    breaks: 'I69',
  },
]

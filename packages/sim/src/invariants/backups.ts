import { ALL_KEYS, toHex, toKeyString, type KeyValue, type Revision } from '@kvorum/model'
import type { Truth } from '../check/kvView.js'
import type { Backup } from '../workloads/readBackup.js'
import { check } from './violation.js'

/** I69: a backup has exactly what can be read from its compact revision to its own, which is at least `least`. */
export function checkBackup(backup: Backup, truth: Truth, least: Revision): void {
  const { revision, compactRevision } = backup
  check(revision >= least, 'I69', () => ({ revision, least }))
  const old = truth
    .view(compactRevision)
    .scan(ALL_KEYS)
    .filter(({ mod }) => mod < compactRevision)
  const changes = [...truth.between(compactRevision, revision)].flatMap(({ events }) => events)
  const [expected, got] = [linesOf(old, changes), linesOf(backup.old, backup.changes)]
  const missing = [...expected].find(line => !got.has(line)) ?? ''
  const surplus = [...got].find(line => !expected.has(line)) ?? ''
  const isExact = missing === '' && surplus === '' && backup.changes.length === changes.length
  check(isExact, 'I69', () => ({
    revision,
    compactRevision,
    missing: missing.slice(0, 120),
    surplus: surplus.slice(0, 120),
    changes: `${backup.changes.length} of ${changes.length}`,
  }))
}

const linesOf = (old: readonly KeyValue[], changes: readonly { kind: string; kv: KeyValue }[]): Set<string> =>
  new Set([...old.map(kv => lineOf('old', kv)), ...changes.map(({ kind, kv }) => lineOf(kind, kv))])

const lineOf = (kind: string, { key, mod, create, version, lease, value }: KeyValue): string =>
  `${kind} ${toKeyString(key)} ${mod} ${create} ${version} ${lease} ${toHex(value)}`

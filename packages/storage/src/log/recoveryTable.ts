/**
 * Recovery as a table: what was found in the directory, and what is done about it. scan.ts finds, recover.ts
 * does; the reasons are here. docs/storage-format.md sums it up.
 *
 * use       nothing is wrong
 * remove    a file that holds nothing anybody was told about: removed, and the directory synced
 * cut       bytes that were never synced: cut off durably before the log is written to
 * note      reported, and of no consequence
 * failGroup the group neither votes nor answers until its replica is removed and made anew
 * failAll   the same for every group of the store, because the damage does not say whose it is
 * refuse    the directory is not opened
 */
export type Decision = 'use' | 'remove' | 'cut' | 'note' | 'failGroup' | 'failAll' | 'refuse'

export type Found = keyof typeof RECOVERY_TABLE

interface RecoveryRow {
  readonly decision: Decision
  /** Why this is right; of a refusal, the middle of its sentence. */
  readonly reason: string
}

export const RECOVERY_TABLE = {
  emptyDirectory: row('use', 'A new directory. Only the other members can tell it from a wiped one.'),
  cleanEnd: row('use', 'The newest segment ends with a whole batch.'),
  padding: row('cut', 'Only zeros follow the last whole batch: a busy log writes them ahead.'),
  tornTail: row(
    'cut',
    'No later batch names an offset behind the damage, so the damaged batch was the last one and its sync ' +
      'may not have finished. The whole batch is dropped; nothing in it was acknowledged.',
  ),
  unusedSegment: row(
    'remove',
    'The newest segment has a damaged header and no record: its creation was interrupted.',
  ),
  temporaryFile: row('remove', 'A file that was being created when the process exited.'),
  partialReserve: row('remove', 'The reserve file has the wrong size, and is recreated.'),
  purgedSegment: row('remove', 'An interrupted purge had already recorded that it is not needed.'),
  foreignFile: row('note', 'Not a file of the log; left alone.'),
  damagedHeader: row(
    'note',
    'A segment header is damaged, but its records are intact and continue the previous segment: nothing is lost.',
  ),
  damagedWatermark: row('note', 'A begin or cover record is damaged; it holds nothing of any group.'),
  damagedIdentity: row(
    'note',
    'A boot, peer, admission or purge record is damaged. A lost boot or admission is caught by the other ' +
      'members; lost peers are reported, because an old directory of theirs would not be recognised.',
  ),
  damagedRecord: row(
    'failGroup',
    'The record was synced: a later batch says so. Its header is whole and names the group.',
  ),
  incompleteGroup: row('failGroup', 'Records of this group are missing from what remains of the log.'),
  lostRecords: row('failAll', 'Synced records are unreadable, and their group is unknown.'),
  missingSegment: row('failAll', 'A segment between others, or before the first, is missing.'),
  headersDamaged: row(
    'refuse',
    'all segment headers are damaged, so it is unknown which member this log belongs to',
  ),
  otherCluster: row('refuse', 'it belongs to another cluster'),
  otherNode: row('refuse', 'it belongs to another node'),
  mixedSegments: row('refuse', 'the directory has segments of different logs'),
  unknownFormat: row('refuse', 'a later version wrote it'),
  laterLevel: row(
    'refuse',
    'the cluster uses features that this release does not know. Nothing was changed: run the release that ran here last, or a later one',
  ),
  unknownKind: row('refuse', 'a later version wrote records that this one can neither apply nor skip'),
  encrypted: row('refuse', 'it is encrypted. Name the file with its keys in --encryption-key-file'),
  otherKeys: row(
    'refuse',
    'entries in it were changed, or encrypted with keys that do not belong to this data directory',
  ),
} as const

function row(decision: Decision, reason: string): RecoveryRow {
  return { decision, reason }
}

/** One line of what recovery has to say. */
export interface Finding {
  readonly found: Found
  readonly decision: Decision
  readonly file: string
  readonly offset: number
  readonly detail: string
}

export const finding = (found: Found, file: string, offset: number, detail: string): Finding => ({
  found,
  decision: RECOVERY_TABLE[found].decision,
  file,
  offset,
  detail,
})

import { EMPTY, type Checksum, type StoreRow } from '@kvorum/model'
import { TABLES } from './rowKeys.js'
import { sealedRow } from './seal.js'

/** Behind the last attachment, and behind the last history row. No table's scan includes them. */
const KEYS = [Buffer.of(TABLES.group, 0xff, 0xff, 0xff, 0xff, 0xff), Buffer.of(TABLES.history + 1)]

/**
 * Empty rows that are never deleted. A scan ends only at a live row, and a compaction deletes the first rows of the history
 * and past tables. Without these, every scan for a lease's keys would step over all of them.
 */
export const stopRows = (checksum: Checksum): StoreRow[] =>
  KEYS.map(key => ({ key, value: sealedRow(checksum, key, EMPTY).value }))

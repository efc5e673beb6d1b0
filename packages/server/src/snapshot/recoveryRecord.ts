import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Revision } from '@kvorum/model'
import { STORE } from '../foundData.js'
import type { Logger } from '../logging.js'
import { bucketOf, type Buckets } from './sourceFile.js'

/**
 * What a cluster may have lost with most of its members. It travels as JSON in the snapshot file that `kvorum recover` makes,
 * and stays in each data directory that is restored from that file.
 */
export interface RecoveryRecord {
  readonly time: string
  /** Of the old cluster, in hexadecimal. */
  readonly cluster: string
  readonly survivors: readonly string[]
  readonly lostMembers: readonly string[]
  /** The newest revision that was kept. */
  readonly revision: Revision
  /** Up to here the shards that are left are exactly as they were. */
  readonly exactUpTo: Revision
  /** Older revisions are compacted. */
  readonly oldest: Revision
  readonly shards: readonly RecoveredShard[]
  readonly warnings: readonly string[]
}

export type RecoveredShard = {
  readonly shard: number
  /** Keys in base64; null is the end of all keys. */
  readonly from: string
  readonly to: string | null
} & (
  | { readonly kind: 'lost' }
  | {
      /** `complete`: it has every write that was acknowledged. */
      readonly kind: 'complete' | 'uncertain'
      /** Whose copy it is. */
      readonly member: string
      readonly revision: Revision
      readonly exactUpTo: Revision
      /** When its last log entry was proposed; null: not known. */
      readonly lastEntry: string | null
      /** Transactions over several shards whose decision is lost. */
      readonly undecided: number
    }
)

/** In the bucket `cluster`. */
export const RECOVERY_KEY = 'recovery'
const FILE = 'recovery.json'

/** Null: the file is an ordinary snapshot. */
export const recoveryIn = async (source: Buckets): Promise<Uint8Array | null> =>
  (await bucketOf(source, 'cluster')).get(RECOVERY_KEY) ?? null

export const keepRecovery = (store: string, record: Uint8Array): Promise<void> =>
  writeFile(join(store, FILE), record, { mode: 0o600, flush: true })

export const RECOVERED =
  'This cluster was recovered after it lost its majority. Writes from before that may be missing'

/** At every start, until the operator removes the file. */
export async function tellOfRecovery(dataDir: string, logger: Logger): Promise<void> {
  const file = join(dataDir, STORE, FILE)
  const record = await readFile(file, 'utf8')
    .then(text => JSON.parse(text) as RecoveryRecord)
    .catch(() => null)
  if (record !== null)
    logger.warn({ recovered: record.time, afterRevision: record.exactUpTo, file }, RECOVERED)
}

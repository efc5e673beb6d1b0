import { EMPTY, type Revision } from '@kvorum/model'
import { codec } from '@kvorum/protocol'
import { crc32c, type BboltEntry } from '@kvorum/storage'
import { decodeRevisionKey, META_KEYS, type RevisionKey } from './etcdBuckets.js'
import {
  asSnapshotError,
  bucketOf,
  entriesOf,
  openSource,
  SnapshotError,
  type SourceFile,
} from './sourceFile.js'

/** The hash of all versions in a file, as an etcd that serves it answers HashKV. */
export interface FileHash {
  readonly hash: number
  readonly hashRevision: Revision
  /** -1: nothing was ever compacted. */
  readonly compactRevision: Revision
}

const KEY_VALUE = codec('mvccpb.KeyValue')
const BUCKET = 'key'

/** `revision`: the newest one in the hash; 0 is the newest of the file. Throws SnapshotError. */
export async function snapshotHashKv(path: string, revision: Revision, keyFile = ''): Promise<FileHash> {
  const source = await openSource(path, keyFile)
  try {
    const compactRevision = await compactedIn(source)
    const { newest, kept } = await survey(source, compactRevision, revision > 0 ? revision : Infinity)
    if (revision > newest) throw new SnapshotError(`${path} ends at revision ${newest}, before ${revision}.`)
    if (revision > 0 && revision < compactRevision)
      throw new SnapshotError(
        `${path} has no history before revision ${compactRevision}, which was compacted.`,
      )
    const hashRevision = revision > 0 ? revision : newest
    let hash = crc32c(Buffer.from(BUCKET))
    for await (const page of entriesOf(source, BUCKET))
      for (const { key, value } of page)
        if (counts(decodeRevisionKey(key), hashRevision, compactRevision, kept))
          hash = crc32c(value, crc32c(key, hash))
    return { hash, hashRevision, compactRevision }
  } catch (error) {
    throw asSnapshotError(path, error)
  } finally {
    await source.handle.close()
  }
}

async function compactedIn(source: SourceFile): Promise<Revision> {
  const finished = (await bucketOf(source, 'meta')).get(META_KEYS.finishedCompaction)
  return finished === undefined ? -1 : decodeRevisionKey(finished).revision
}

const nameOf = ({ revision, sub }: RevisionKey): string => `${revision}/${sub}`

/** The newest revision, and the versions that can be read at `upTo`: the last one of each key. */
async function survey(
  source: SourceFile,
  compactRevision: Revision,
  upTo: Revision,
): Promise<{ newest: Revision; kept: ReadonlySet<string> }> {
  const last = new Map<string, string>()
  let newest = Math.max(1, compactRevision)
  for await (const page of entriesOf(source, BUCKET))
    for (const entry of page) {
      const at = decodeRevisionKey(entry.key)
      newest = Math.max(newest, at.revision)
      if (at.revision > upTo) continue
      const key = userKey(entry)
      if (at.tombstone) last.delete(key)
      else last.set(key, nameOf(at))
    }
  return { newest, kept: new Set(last.values()) }
}

const userKey = ({ value }: BboltEntry): string =>
  Buffer.from((KEY_VALUE.decode(value) as { key: Uint8Array }).key ?? EMPTY).toString('latin1')

function counts(
  at: RevisionKey,
  upTo: Revision,
  compactRevision: Revision,
  kept: ReadonlySet<string>,
): boolean {
  if (at.revision > upTo) return false
  // Of what was compacted, etcd counts only what it still needs; where that is nothing, whatever lies there.
  if (at.revision <= compactRevision && kept.size > 0 && !kept.has(nameOf(at))) return false
  return at.revision !== compactRevision || !at.tombstone
}

import type { pb } from '@kvorum/protocol'
import type { Connection, WatchControl } from '../connection.js'

/** What a key was from a revision on; null: it was deleted there. */
export interface Version {
  readonly revision: number
  readonly kv: pb.KeyValue | null
}

export interface Past {
  /** Ascending. The first may be from before the history that is left, as that is what it begins with. */
  readonly versions: readonly Version[]
  /** Up to here the history is gone; 0: it is whole. */
  readonly compacted: number
}

/** How often the server is asked how far it has looked. */
const ASK_MS = 100

/** All versions of a key that the server still has. */
export async function versionsOf(connection: Connection, key: Uint8Array): Promise<Past> {
  const { header, kvs } = await connection.call('etcdserverpb.KV/Range', { key })
  const until = header!.revision
  for (let compacted = 0; ;) {
    const found = await changesOf(connection, key, compacted + 1, until, kvs[0]?.mod_revision ?? 0)
    if (typeof found !== 'number') {
      const before = compacted === 0 ? [] : await versionAt(connection, key, compacted)
      return { versions: [...before, ...found], compacted }
    }
    compacted = found
  }
}

async function versionAt(connection: Connection, key: Uint8Array, revision: number): Promise<Version[]> {
  const { kvs } = await connection.call('etcdserverpb.KV/Range', { key, revision })
  return kvs.map(kv => ({ revision: kv.mod_revision, kv }))
}

/** `newest`: the revision of its last change, if that is known. A number: the history is gone up to there. */
async function changesOf(
  connection: Connection,
  key: Uint8Array,
  from: number,
  until: number,
  newest: number,
): Promise<readonly Version[] | number> {
  const versions: Version[] = []
  if (from > until || (newest > 0 && newest < from)) return versions
  const control: WatchControl = { askProgress: null }
  const timer = setInterval(() => control.askProgress?.(), ASK_MS)
  try {
    for await (const response of connection.watch({ key, start_revision: from }, control)) {
      if (response.canceled && response.compact_revision > 0) return response.compact_revision
      if (response.canceled) throw new Error(`the server ended the watch: ${response.cancel_reason}`)
      for (const { type, kv } of response.events)
        if (kv!.mod_revision <= until)
          versions.push({ revision: kv!.mod_revision, kv: type === 0 ? kv : null })
      // Older etcds report progress before they have sent everything, so it only counts if there is nothing better.
      const progress = newest === 0 ? response.header?.revision : undefined
      const seen = response.events.at(-1)?.kv?.mod_revision ?? progress ?? 0
      if (seen >= (newest || until)) return versions
    }
  } finally {
    clearInterval(timer)
  }
  throw new Error('the server ended the watch')
}

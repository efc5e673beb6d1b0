import { equalBytes, fromKeyString, type StoreAnswer, type StoreNeed, type StoreWrite } from '@kvorum/model'
import { listedTables } from './manifest.js'
import { MARK_KEY } from './mark.js'

/**
 * Keys whose versions were divided between two tables of one level since the store was last opened, or still are. Releases that
 * kept snapshots open left such keys behind, and a get may find the older version (moments.ts).
 */
export async function splitKeys(location: string): Promise<Uint8Array[]> {
  const keys = new Set<string>()
  for (const tables of await listedTables(location))
    for (const [at, { level, first }] of tables.entries()) {
      const before = tables[at - 1]
      if (level > 0 && before?.level === level && before.last === first) keys.add(first)
    }
  return [...keys].map(key => fromKeyString(key)).filter(key => !equalBytes(key, MARK_KEY))
}

/** A write that hides all versions of the key. Unlike a get, a scan finds the newest one in whatever level it lies. */
export async function rewriteOf(
  key: Uint8Array,
  fetch: (need: StoreNeed) => Promise<StoreAnswer>,
): Promise<StoreWrite> {
  const lt = Buffer.concat([key, Buffer.of(0)])
  const { pages } = await fetch({
    gets: [],
    scans: [{ gte: key, lt, reverse: false, values: true, rowsMax: 1, bytesMax: 1 }],
  })
  return { key, value: pages[0]!.rows[0]?.value ?? null }
}

import { cutFile } from './files.js'
import { readManifest } from './manifest.js'
import { levelRecords } from './records.js'

const SECTOR_BYTES = 512

/**
 * LevelDB refuses a store whose manifest ends with a record that is there in part, which a power cut may leave. Nothing counted
 * on that record: files that it makes needless go when it has been synced. So it is cut off. False: there is none, or it is
 * damaged in another way. Only for a store that LevelDB has refused: then no other process uses it.
 */
export async function cutTornManifest(location: string): Promise<boolean> {
  const found = await readManifest(location)
  if (found === null) return false
  const { path, manifest } = found
  const end = [...levelRecords(manifest)].at(-1)?.end ?? 0
  if (end === 0 || !hasEmptySector(manifest, end)) return false
  await cutFile(path, end)
  return true
}

/** Behind `from`: where something was written and something was not. */
function hasEmptySector(bytes: Uint8Array, from: number): boolean {
  const isEmpty = (begin: number, end: number): boolean =>
    bytes.subarray(begin, end).every(byte => byte === 0)
  if (isEmpty(from, bytes.length)) return false
  for (let at = from; at < bytes.length;) {
    const next = Math.min(bytes.length, at - (at % SECTOR_BYTES) + SECTOR_BYTES)
    if (isEmpty(at, next)) return true
    at = next
  }
  return false
}

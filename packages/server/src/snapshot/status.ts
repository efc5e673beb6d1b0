import { crc32c } from '@kvorum/storage'
import { CHANGES, decodeRevisionKey } from './etcdBuckets.js'
import { asSnapshotError, bucketOf, checkHash, entriesOf, openSource } from './sourceFile.js'

export interface SnapshotStatus {
  /** CRC-32C over the names, keys and values of all buckets, as etcd's own tools print it. */
  readonly hash: number
  readonly revision: number
  /** Entries of all buckets. */
  readonly totalKey: number
  /** Bytes, without the hash at the end. */
  readonly totalSize: number
  /** Of etcd's storage format; '' where the file names none, as those of etcd 3.5 do not. */
  readonly version: string
  /** The file is an incremental part of a backup, and cannot be restored on its own. */
  readonly hasOnlyChanges: boolean
}

/** Reads the whole file. Throws SnapshotError where it is damaged. */
export async function snapshotStatus(path: string, keyFile = ''): Promise<SnapshotStatus> {
  const source = await openSource(path, keyFile)
  try {
    if (source.hashed) await checkHash(source)
    let [hash, revision, totalKey] = [0, 0, 0]
    for (const { name } of source.buckets) {
      hash = crc32c(name, hash)
      for await (const page of entriesOf(source, name.toString('latin1'))) {
        totalKey += page.length
        for (const { key, value } of page) hash = crc32c(value, crc32c(key, hash))
        const last = page.at(-1)
        if (last !== undefined && name.toString() === 'key') revision = decodeRevisionKey(last.key).revision
      }
    }
    const { pages, pageBytes } = source.database.meta
    const version = (await bucketOf(source, 'meta')).get('storageVersion')?.toString('utf8') ?? ''
    const hasOnlyChanges = source.buckets.some(({ name }) => name.toString() === CHANGES)
    return { hash, revision, totalKey, totalSize: pages * pageBytes, version, hasOnlyChanges }
  } catch (error) {
    throw asSnapshotError(path, error)
  } finally {
    await source.handle.close()
  }
}

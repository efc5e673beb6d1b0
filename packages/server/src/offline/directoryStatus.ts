import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { GroupId, Index, Term } from '@kvorum/model'
import { openStoredLog } from './storedLog.js'

/** What a member's data directory says of itself, also while the member runs. */
export interface DirectoryStatus {
  readonly memberId: bigint
  readonly clusterId: bigint
  /** How often the member has been started with it. */
  readonly starts: number
  /** What its log has of each replica; group 0 keeps members, users and the shard map. */
  readonly groups: readonly {
    readonly group: GroupId
    readonly term: Term
    readonly commit: Index
    readonly lastIndex: Index
  }[]
  readonly bytes: number
}

/** Reads the log and changes nothing. Throws SnapshotError where there is none, or none that can be read. */
export async function directoryStatus(dataDir: string, keyFile = ''): Promise<DirectoryStatus> {
  const { log, boot, groups, reader } = await openStoredLog(dataDir, keyFile)
  await reader.close()
  return {
    memberId: log.identity.nodeId,
    clusterId: log.identity.clusterId,
    starts: boot?.boot ?? 0,
    groups: groups.map(({ group, hardState: { term, commit }, lastIndex }) => ({
      group,
      term,
      commit,
      lastIndex,
    })),
    bytes: bytesBelow(dataDir),
  }
}

const bytesBelow = (folder: string): number =>
  readdirSync(folder, { withFileTypes: true })
    .map(entry => {
      const path = join(folder, entry.name)
      if (entry.isDirectory()) return bytesBelow(path)
      // A member that runs removes files meanwhile.
      return statSync(path, { throwIfNoEntry: false })?.size ?? 0
    })
    .reduce((sum, bytes) => sum + bytes, 0)

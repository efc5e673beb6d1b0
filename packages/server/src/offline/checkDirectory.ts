import { crc32 } from 'node:zlib'
import { equalBytes, MalformedError, META_GROUP, type GroupId, type StoreRow } from '@kvorum/model'
import { checkRow, CorruptRecordError } from '@kvorum/machine'
import { loadMetaState } from '@kvorum/placement'
import { EngineError, type Finding } from '@kvorum/storage'
import { isMetaRow, META_CHECKSUM_ROW, verifyMetaRows } from '../node/metaChecksum.js'
import { lacksLastStart, OLDER_LOG } from '../node/olderLog.js'
import { rowPages, type Fetch } from '../node/rowPages.js'
import { firstCause } from '../node/stateStore.js'
import { appliedIn, hasLostEnd, LOST_END } from '../node/storedPositions.js'
import { runOn } from '../snapshot/shardSources.js'
import { withStoppedMembers, type StoppedMember } from './stoppedMember.js'
import type { StoredLog } from './storedLog.js'

export interface DirectoryCheck {
  readonly logEntries: number
  /** Rows of the state store that were read. */
  readonly rows: number
  /** A sentence for each; none: nothing is damaged. */
  readonly problems: readonly string[]
}

/** Told how many rows have been read so far. */
type Told = (rows: number) => void

const ALL_ROWS = { gte: Buffer.of(), lt: Buffer.alloc(16, 0xff) }

/** Verifies the checksum of every log record and every row of a stopped member. Throws SnapshotError. */
export const checkDirectory = (dataDir: string, keyFile: string, told: Told): Promise<DirectoryCheck> =>
  withStoppedMembers([dataDir], keyFile, async ([member]) => {
    const { log } = member!
    const { rows, problems } = await checkState(member!, told)
    const logEntries = log.groups.reduce((sum, { base, lastIndex }) => sum + lastIndex - base.index, 0)
    return { logEntries, rows, problems: [...logProblems(log), ...problems] }
  })

/** What a crash leaves behind is no damage. Incomplete groups are told by themselves. */
const isDamage = ({ found, decision }: Finding): boolean =>
  !['foreignFile', 'incompleteGroup'].includes(found) && !['use', 'remove', 'cut'].includes(decision)

const logProblems = ({ findings, groups }: StoredLog): string[] => [
  ...findings
    .filter(isDamage)
    .map(({ file, offset }) => `The log file ${file} is damaged at byte ${offset}.`),
  ...groups
    .filter(({ corrupt }) => corrupt !== null)
    .map(({ group }) => `The log of ${nameOf(group)} is incomplete.`),
]

const nameOf = (group: GroupId): string => (group === META_GROUP ? 'members and users' : `shard ${group}`)

/** The log is purged only up to what the state store has on disk. */
async function purgedTooEarly(fetch: Fetch, { groups }: StoredLog): Promise<string[]> {
  const problems: string[] = []
  for (const { group, base } of groups) {
    const applied = await appliedIn(fetch, group)
    if (applied !== null && applied < base.index)
      problems.push(`The state store is older than the log: ${nameOf(group)} lacks changes that were purged.`)
  }
  return problems
}

async function checkState(
  { log, openState }: StoppedMember,
  told: Told,
): Promise<Omit<DirectoryCheck, 'logEntries'>> {
  const problems: string[] = []
  let [rows, damaged] = [0, 0]
  try {
    const engine = await openState()
    const fetch: Fetch = need => engine.fetch(need)
    for await (const page of rowPages(fetch, ALL_ROWS)) {
      damaged += page.filter(isDamagedRow).length
      told((rows += page.length))
    }
    await verifyMetaRows(fetch, log.boot?.boot ?? 0)
    const meta = await runOn(fetch)(loadMetaState())
    if (lacksLastStart(log, engine.found?.lastStart ?? null)) problems.push(OLDER_LOG)
    else if (meta?.nodes.length === 1 && (await hasLostEnd(fetch, log.groups))) problems.push(LOST_END)
    problems.push(...(await purgedTooEarly(fetch, log)))
  } catch (error) {
    if (!(error instanceof EngineError || error instanceof MalformedError)) throw error
    problems.push(`The state store is damaged: ${firstCause(error)}`)
  }
  if (damaged > 0) problems.push(`The state store is damaged: wrong checksums in ${damaged} of ${rows} rows.`)
  return { rows, problems }
}

function isDamagedRow(row: StoreRow): boolean {
  if (isMetaRow(row.key) || equalBytes(row.key, META_CHECKSUM_ROW)) return false
  try {
    checkRow(crc32, row)
    return false
  } catch (error) {
    if (error instanceof CorruptRecordError) return true
    throw error
  }
}

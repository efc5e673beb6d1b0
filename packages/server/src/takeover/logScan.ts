import { join } from 'node:path'
import type { Index, Term } from '@kvorum/model'
import { codec, pb } from '@kvorum/protocol'
import { SnapshotError } from '../snapshot/sourceFile.js'
import { etcdLogFiles } from './etcdDirectory.js'
import { LogFile, RECORD, type Chain, type LogRecord, type RecordPlace } from './logRecords.js'

const ENTRY = codec('raftpb.Entry')
const MEMBER_CHANGE = codec('raftpb.ConfChange')
const STATE = codec('raftpb.HardState')
const SNAPSHOT = codec('walpb.LogSnapshot')

export interface Position {
  readonly index: Index
  readonly term: Term
}

interface EntryPlace extends RecordPlace {
  readonly file: LogFile
  readonly memberChange: pb.ConfChange | null
}

/** What an etcd's log says behind one position. */
export interface EtcdLog {
  /** The entry `after + 1`, and all that follow it. */
  entries: EntryPlace[]
  readonly after: Index
  /** Of the newest entry, whether it is behind `after` or not; 0: the log has none. */
  last: Position
  /** From which index on entries are of which term; ascending. */
  readonly terms: Position[]
  /** Up to here the member knew its log to be committed. */
  commit: Index
  /** A last record was there in part. */
  torn: boolean
  /** The log goes on behind a snapshot of this index, and what is between `after` and it is not in the log. */
  snapshot: Index | null
}

/** Throws SnapshotError where the log is damaged or misses a file. The caller closes `files`. */
export async function scanLog(files: readonly LogFile[], after: Index): Promise<EtcdLog> {
  const log: EtcdLog = {
    entries: [],
    after,
    last: { index: 0, term: 0 },
    commit: 0,
    torn: false,
    snapshot: null,
    terms: [],
  }
  const chain: Chain = { checksum: 0 }
  for (const [i, file] of files.entries()) {
    const records = file.records(chain, i === files.length - 1)
    let next = await records.next()
    for (; next.done !== true; next = await records.next()) takeRecord(log, file, next.value)
    log.torn = next.value
  }
  return log
}

/** Undefined: the files that were read begin behind it. */
export const termAt = ({ terms }: Pick<EtcdLog, 'terms'>, index: Index): Term | undefined =>
  terms.findLast(from => from.index <= index)?.term

function takeRecord(log: EtcdLog, file: LogFile, { kind, data, at, bytes }: LogRecord): void {
  switch (kind) {
    case RECORD.entry: {
      const { Index: index, Term: term, Type, Data } = ENTRY.decode(data)
      const memberChange = Type === pb.EntryType.EntryConfChange ? MEMBER_CHANGE.decode(Data) : null
      return takeEntry(log, { index, term }, { file, at, bytes, memberChange })
    }
    case RECORD.state:
      log.commit = STATE.decode(data).commit
      return
    case RECORD.snapshot:
      return takeSnapshot(log, SNAPSHOT.decode(data))
    case RECORD.metadata:
    case RECORD.checksum:
      return
    default:
      throw new SnapshotError(`${file.path} holds a record of an unknown kind (${kind}) at byte ${at}.`)
  }
}

/** An entry takes the place of one with its index, which was not committed then, and of all behind that. */
function takeEntry(log: EtcdLog, position: Position, place: EntryPlace): void {
  const { index, term } = position
  log.last = position
  if (log.snapshot !== null) return
  const slot = index - log.after - 1
  if (slot > log.entries.length)
    throw new SnapshotError(
      `The log of etcd continues at entry ${index}, but entry ${log.after + log.entries.length + 1} is missing: ` +
        `${place.file.path} is incomplete, or the database is older than the log.`,
    )
  log.entries.length = Math.max(0, slot)
  if (slot >= 0) log.entries.push(place)
  while (log.terms.length > 0 && log.terms.at(-1)!.index >= index) log.terms.pop()
  if (log.terms.at(-1)?.term !== term) log.terms.push(position)
}

/**
 * One of its own changes nothing about the log. One that a leader sent takes the place of all entries: it is of an
 * index that the log did not have, or had with another term.
 */
function takeSnapshot(log: EtcdLog, { index, term }: Position): void {
  const first = log.terms[0]
  if (first === undefined ? index <= log.after : index < first.index) return
  if (index <= log.last.index && termAt(log, index) === term) return
  log.terms.splice(0, log.terms.length, { index, term })
  log.last = { index, term }
  log.entries = []
  log.snapshot = index > log.after ? index : null
}

/** Opens the files with the entry `after` and what follows it. */
export async function openLog(folder: string, after: Index): Promise<LogFile[]> {
  const names = etcdLogFiles(folder)
  const first = Math.max(
    0,
    names.findLastIndex(name => Number.parseInt(name.slice(17, 33), 16) <= after),
  )
  const files: LogFile[] = []
  try {
    for (const [i, name] of names.slice(first).entries()) {
      const number = Number.parseInt(name.slice(0, 16), 16)
      if (number !== Number.parseInt(names[first]!.slice(0, 16), 16) + i)
        throw new SnapshotError(`A file of etcd's log is missing in ${folder}, before ${name}.`)
      files.push(await LogFile.open(join(folder, name)))
    }
    return files
  } catch (error) {
    await closeLog(files)
    throw error
  }
}

export async function closeLog(files: readonly LogFile[]): Promise<void> {
  for (const file of files) await file.close()
}

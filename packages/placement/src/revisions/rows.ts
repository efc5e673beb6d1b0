import {
  ByteReader,
  ByteWriter,
  checksumOf,
  EMPTY,
  incarnation,
  MalformedError,
  readGroups,
  readId,
  readMany,
  readOutcome,
  readPrepare,
  shiftCrc,
  summed,
  writeGroups,
  writeId,
  writeOutcome,
  writePrepare,
  type Checksum,
  type SummedBytes,
} from '@kvorum/model'
import { DENSE, type RevisionMode } from './denseSwitch.js'
import { toPrepared, type Prepared } from './prepared.js'
import { ListSum, sumOf, type WriteItem } from './summedList.js'
import {
  NO_TRANSACTIONS,
  type DecisionRecord,
  type EndedOfCoordinator,
  type Transactions,
} from './transactions.js'

/** What a shard's replicas remember of revisions: one row of the state store. */
export interface ShardRevisions {
  readonly mode: RevisionMode
  readonly transactions: Transactions
}

/** What a shard begins with that is the only one: nothing is written down. */
export const PLAIN_REVISIONS: ShardRevisions = { mode: DENSE, transactions: NO_TRANSACTIONS }

/** A shard begins with this revision, and no write has it. */
export const FIRST_REVISION = 1

/** What each of several shards begins with. */
export const ORACLE_REVISIONS: ShardRevisions = {
  ...PLAIN_REVISIONS,
  mode: { kind: 'oracle', denseUpTo: FIRST_REVISION },
}

const FORMAT = 1
/** The same fields, of a shard that is frozen. */
const FROZEN_FORMAT = 2

/** Plain revisions are no bytes, so that a shard in dense mode looks the same as before there were others. */
export function encodeRevisions(revisions: ShardRevisions): Uint8Array {
  if (isPlain(revisions)) return EMPTY
  const { prepared, records, ended } = revisions.transactions
  const out = writeHead(new ByteWriter(), revisions)
  writeList(out, prepared, writePrepared)
  writeList(out, records, writeRecord)
  writeList(out, ended, writeEnded)
  return out.finish()
}

/**
 * The same bytes, encoded only on demand. Every entry of a transaction changes the row and needs its checksum, and most of the row is as it
 * was `before`.
 */
export function summedRevisions(
  revisions: ShardRevisions,
  before: SummedBytes,
  checksum: Checksum,
): SummedBytes {
  if (isPlain(revisions)) return summed(checksum, EMPTY)
  const { prepared, records, ended } = revisions.transactions
  const lists = before instanceof SummedRow ? before.lists : createLists(checksum)
  lists[0].follow(prepared)
  lists[1].follow(records)
  lists[2].follow(ended)
  return new SummedRow(checksum, revisions, lists)
}

type Lists = readonly [ListSum<Prepared>, ListSum<DecisionRecord>, ListSum<EndedOfCoordinator>]

const createLists = (checksum: Checksum): Lists => [
  new ListSum(writePrepared, checksum),
  new ListSum(writeRecord, checksum),
  new ListSum(writeEnded, checksum),
]

class SummedRow implements SummedBytes {
  readonly length: number
  readonly crc: number
  /** Shared with the rows that follow from this one, and changed for each. */
  readonly lists: Lists
  readonly #revisions: ShardRevisions

  constructor(checksum: Checksum, revisions: ShardRevisions, lists: Lists) {
    let { length, crc } = sumOf(revisions, writeHead, checksum)
    for (const list of lists) {
      const count = countBytes(list.count)
      crc = shiftCrc(checksumOf(checksum, count, 0, count.length, crc >>> 0), list.length) ^ list.crc
      length += count.length + list.length
    }
    this.length = length
    this.crc = crc >>> 0
    this.lists = lists
    this.#revisions = revisions
  }

  bytes(): Uint8Array {
    return encodeRevisions(this.#revisions)
  }
}

const SMALL_COUNTS = Array.from({ length: 128 }, (_, count) => Buffer.of(count))

const countBytes = (count: number): Uint8Array =>
  SMALL_COUNTS[count] ?? new ByteWriter().varint(count).finish()

const isPlain = ({ mode, transactions: { prepared, records, ended } }: ShardRevisions): boolean =>
  mode.kind === 'dense' && prepared.length + records.length + ended.length === 0

function writeHead(out: ByteWriter, { mode, transactions }: ShardRevisions): ByteWriter {
  out.u8(transactions.frozen === true ? FROZEN_FORMAT : FORMAT).bool(mode.kind === 'oracle')
  return mode.kind === 'oracle' ? out.varint(mode.denseUpTo) : out
}

function writeList<Item>(out: ByteWriter, items: readonly Item[], write: WriteItem<Item>): void {
  out.varint(items.length)
  for (const item of items) write(out, item)
}

function writePrepared(out: ByteWriter, prepared: Prepared): void {
  writeGroups(writePrepare(out, prepared).varint(prepared.after), prepared.heirs)
}

function writeRecord(out: ByteWriter, { id, outcome, participants, heirs }: DecisionRecord): void {
  writeOutcome(writeId(out, id), outcome)
  writeGroups(writeGroups(out, participants), heirs)
}

function writeEnded(out: ByteWriter, { coordinator, below, ended }: EndedOfCoordinator): void {
  out.u64(coordinator).varint(below).varint(ended.length)
  for (const { sequence, heirs } of ended) writeGroups(out.varint(sequence), heirs)
}

export function decodeRevisions(bytes: Uint8Array): ShardRevisions {
  if (bytes.length === 0) return PLAIN_REVISIONS
  // The row's bytes are the store's; what is remembered of them is not.
  const input = new ByteReader(Buffer.from(bytes))
  const format = input.u8()
  if (format !== FORMAT && format !== FROZEN_FORMAT)
    throw new MalformedError(`revisions format ${format} is not known`)
  const mode: RevisionMode = input.bool() ? { kind: 'oracle', denseUpTo: input.varint() } : DENSE
  const transactions = readTransactions(input)
  input.end()
  return { mode, transactions: format === FROZEN_FORMAT ? { ...transactions, frozen: true } : transactions }
}

const readTransactions = (input: ByteReader): Transactions => ({
  prepared: readMany(input, () => toPrepared(readPrepare(input), input.varint(), readGroups(input))),
  records: readMany(input, () => ({
    id: readId(input),
    outcome: readOutcome(input),
    participants: readGroups(input),
    heirs: readGroups(input),
  })),
  ended: readMany(input, () => ({
    coordinator: incarnation(input.u64()),
    below: input.varint(),
    ended: readMany(input, () => ({ sequence: input.varint(), heirs: readGroups(input) })),
  })),
})

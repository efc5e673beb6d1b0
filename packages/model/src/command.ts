import type { AuthFence } from './auth.js'
import { ByteReader, ByteWriter, MalformedError, readMany } from './codec.js'
import {
  groupId,
  leaseId,
  sessionId,
  type Epoch,
  type GroupId,
  type Index,
  type LeaseId,
  type Revision,
  type SessionId,
} from './ids.js'
import { readKeptReply, writeKeptReply, type KeptReply } from './keptReply.js'
import { kindTable, levelFinder, NEXT_LEVEL, type Level } from './level.js'
import { OPS, readOp, writeOp } from './opCodec.js'
import type { Op } from './ops.js'
import type { KeyRange } from './range.js'
import { readRange, writeRange } from './rangeCodec.js'
import {
  readId,
  readOutcome,
  readPrepare,
  writeId,
  writeOutcome,
  writePrepare,
  type TransactionId,
  type TransactionOutcome,
  type TransactionPrepare,
} from './transaction.js'
import { unreachable } from './assert.js'
import { readMergeCommand, writeMergeCommand, type MergeCommand } from './mergeCommand.js'

/**
 * What a data shard's log can hold. Encoded once, at the edge; raft, log and peer carry the bytes and never
 * decode them. Layout: format, kind, flags, body (see docs/storage-format.md). A reader that meets a format,
 * a kind or a flag it does not know throws: an unknown command stops a replica and is never skipped.
 */
export type ShardCommand =
  /** A put, a delete or a transaction. `borrowed`: its leader vouches that the leases exist, though this is not their home. */
  | { readonly kind: 'write'; readonly op: Op; readonly borrowed?: true }
  | { readonly kind: 'compact'; readonly revision: Revision }
  /** `ttl` in seconds, already raised to the minimum; the id is chosen before the log, so that replicas agree. */
  | { readonly kind: 'leaseGrant'; readonly id: LeaseId; readonly ttl: number }
  | { readonly kind: 'leaseRevoke'; readonly id: LeaseId }
  /** An exactly-once session that lives as long as the lease; its id comes back. `lendable`: other shards may have it, too. */
  | { readonly kind: 'sessionOpen'; readonly lease: LeaseId; readonly lendable?: true }
  /** What was allowed by older users and roles is refused from here on. */
  | { readonly kind: 'authFence'; readonly fence: AuthFence }
  /** The long command at `index`, earlier in the same log, may be shown. Proposed by leaders, never by clients. */
  | { readonly kind: 'publish'; readonly index: Index }
  /** What writes are refused from here on, as the meta group has it at `version`, and the quota of the leader. */
  | { readonly kind: 'guard'; readonly guard: Guard }
  /** The history before `revision` is gone from disks; `bytes` is all that compactions have freed so far. */
  | { readonly kind: 'reclaim'; readonly revision: Revision; readonly bytes: number }
  /** Adds `bytes`, of either sign, to the size that the quota counts for the shard. A split only estimates that size. */
  | { readonly kind: 'recount'; readonly bytes: number }
  /** From here on the oracle gives this shard's revisions. Proposed by leaders, once; a second one has no effect. */
  | { readonly kind: 'endDense' }
  /** From here on the keys from `at` on are another shard's, of group `right`; both have this epoch. */
  | { readonly kind: 'split'; readonly at: Uint8Array; readonly right: GroupId; readonly epoch: Epoch }
  | MergeCommand
  | PrepareCommand
  /** In the log of the primary: what becomes of the transaction, unless that is decided already. */
  | {
      readonly kind: 'decide'
      readonly id: TransactionId
      readonly outcome: TransactionOutcome
      /** Of a write of a session: what is kept as its answer, if this is the record that stands. */
      readonly answer?: KeptReply
    }
  /** In the others' logs: what the primary's record says. */
  | { readonly kind: 'end'; readonly id: TransactionId; readonly outcome: TransactionOutcome }
  /** Every participant has applied the outcome: the primary's record goes. */
  | { readonly kind: 'forget'; readonly id: TransactionId }
  /** Does nothing. It is of a level that no release has: tests see by it that nobody is sent what it does not know. */
  | { readonly kind: 'nextLevel' }

/** One shard's part of a transaction over several: locks its keys. */
export interface PrepareCommand {
  readonly kind: 'prepare'
  readonly prepare: TransactionPrepare
  /** Filled in by the leader that proposes it: the transaction's revision will be above it. */
  readonly after: Revision
  /** The coordinator prepares nothing below this sequence any more: a copy that comes late is refused. */
  readonly endedBelow: number
  /** Set by the leader that proposes it: keys that it only reads may be locked by other readers too. */
  readonly shared?: true
}

/** Replicated, so that every replica refuses the same commands. */
export interface Guard {
  /** Of the alarms; a guard made from older ones has no effect. */
  readonly version: number
  /** Most logical bytes; 0: no bound. */
  readonly quota: number
  readonly noSpace: boolean
  readonly corrupt: boolean
}

export const NO_GUARD: Guard = { version: 0, quota: 0, noSpace: false, corrupt: false }

/**
 * What travels in front of a command beside what it does. Each part has a bit in the flags; the parts follow the
 * flags in the order of their bits, and one that is absent takes no bytes.
 */
export interface CommandHeader {
  /** Revision of the users and roles by which the command was allowed; null: authentication was off. */
  readonly authRevision: number | null
  /** Makes the command exactly-once; null: it may be carried out again if it is sent again. */
  readonly session: SessionTag | null
  /** Where the user may write; looked at for the keys of leases. Absent: everywhere, or no lease is concerned. */
  readonly writable?: readonly KeyRange[]
  /** The revision that the oracle gave the command; absent: none, and where it needs one, apply gives the next. */
  readonly stamp?: Revision
}

/** One write of a session. Sequences count from 1. */
export interface SessionTag {
  readonly session: SessionId
  readonly sequence: number
  /** The client has the answers of all sequences below this and will not ask for them again. */
  readonly acknowledgedBelow: number
}

export const NO_HEADER: CommandHeader = { authRevision: null, session: null }

export const COMMAND_FORMAT = 1
const FLAG_AUTH = 1
const FLAG_SESSION = 2
const FLAG_WRITABLE = 4
const FLAG_STAMP = 8
const FLAGS = FLAG_AUTH | FLAG_SESSION | FLAG_WRITABLE | FLAG_STAMP

/** Numbers on disk. Retired ones stay, commented out, so that none is used twice. */
const KINDS = {
  write: 1,
  compact: 2,
  leaseGrant: 3,
  leaseRevoke: 4,
  sessionOpen: 5,
  publish: 6,
  endDense: 7,
  sessionOpenLendable: 8,
  authFence: 10,
  writeBorrowed: 11,
  guard: 20,
  reclaim: 21,
  recount: 22,
  split: 40,
  freeze: 41,
  absorb: 42,
  widenSessions: 43,
  prepare: 50,
  decide: 51,
  end: 52,
  forget: 53,
  /** A `decide` with an answer behind the outcome. */
  decideWithAnswer: 54,
  prepareShared: 55,
  nextLevel: 250,
} as const
export const COMMAND_KINDS = kindTable(KINDS, {
  write: 1,
  compact: 1,
  leaseGrant: 1,
  leaseRevoke: 1,
  sessionOpen: 1,
  publish: 1,
  endDense: 1,
  sessionOpenLendable: 4,
  authFence: 1,
  writeBorrowed: 10,
  guard: 1,
  reclaim: 1,
  recount: 8,
  split: 1,
  freeze: 7,
  absorb: 7,
  widenSessions: 7,
  prepare: 1,
  decide: 1,
  end: 1,
  forget: 1,
  decideWithAnswer: 1,
  prepareShared: 9,
  nextLevel: NEXT_LEVEL,
})
const levelOfKind = levelFinder(COMMAND_KINDS)

/** The least level that knows the command, by its first bytes; null: a later release made it. */
export const commandLevel = (bytes: Uint8Array): Level | null =>
  bytes[0] === COMMAND_FORMAT ? levelOfKind(bytes[1] ?? 0) : null

export function encodeShardCommand(command: ShardCommand, header: CommandHeader = NO_HEADER): Uint8Array {
  const out = new ByteWriter()
  out.u8(COMMAND_FORMAT).u8(kindOf(command))
  writeHeader(out, header)
  switch (command.kind) {
    case 'write':
      writeOp(out, command.op)
      break
    case 'compact':
      out.varint(command.revision)
      break
    case 'leaseGrant':
      out.u64(command.id).varint(command.ttl)
      break
    case 'leaseRevoke':
      out.u64(command.id)
      break
    case 'sessionOpen':
      out.u64(command.lease)
      break
    case 'authFence':
      out.varint(command.fence.revision).bool(command.fence.enabled)
      break
    case 'publish':
      out.varint(command.index)
      break
    case 'guard':
      writeGuard(out, command.guard)
      break
    case 'reclaim':
      out.varint(command.revision).varint(command.bytes)
      break
    case 'recount':
      out.signed(command.bytes)
      break
    case 'endDense':
    case 'nextLevel':
      break
    case 'split':
      out.bytes(command.at).varint(command.right).varint(command.epoch)
      break
    case 'freeze':
    case 'absorb':
    case 'widenSessions':
      writeMergeCommand(out, command)
      break
    case 'prepare':
      writePrepare(out.varint(command.after).varint(command.endedBelow), command.prepare)
      break
    case 'decide':
      writeOutcome(writeId(out, command.id), command.outcome)
      if (command.answer !== undefined) writeKeptReply(out, command.answer)
      break
    case 'end':
      writeOutcome(writeId(out, command.id), command.outcome)
      break
    case 'forget':
      writeId(out, command.id)
      break
    default:
      unreachable(command)
  }
  return out.finish()
}

function kindOf(command: ShardCommand): number {
  if (command.kind === 'decide' && command.answer !== undefined) return KINDS.decideWithAnswer
  if (command.kind === 'sessionOpen' && command.lendable === true) return KINDS.sessionOpenLendable
  if (command.kind === 'prepare' && command.shared === true) return KINDS.prepareShared
  if (command.kind === 'write' && command.borrowed === true) return KINDS.writeBorrowed
  return KINDS[command.kind]
}

export const writeGuard = (out: ByteWriter, guard: Guard): ByteWriter =>
  out.varint(guard.version).varint(guard.quota).bool(guard.noSpace).bool(guard.corrupt)

export const readGuard = (input: ByteReader): Guard => ({
  version: input.varint(),
  quota: input.varint(),
  noSpace: input.bool(),
  corrupt: input.bool(),
})

export function decodeShardCommand(bytes: Uint8Array): ShardCommand {
  const input = new ByteReader(bytes)
  const { kind } = readStart(input)
  const command = readBody(kind, input)
  input.end()
  return command
}

/** The header alone, without looking at what follows. */
export const commandHeader = (bytes: Uint8Array): CommandHeader =>
  bytes[0] === COMMAND_FORMAT && bytes[2] === 0 ? NO_HEADER : readStart(new ByteReader(bytes)).header

/** Which long command these bytes publish; null: they are some other command. Looks at no more than it must. */
export function publishedBy(bytes: Uint8Array): Index | null {
  if (bytes[1] !== KINDS.publish) return null
  const command = decodeShardCommand(bytes)
  return command.kind === 'publish' ? command.index : null
}

/** Whether the command takes keys from its shard: some by a split, or all by a freeze. Looks at no more than it must. */
export const splitsShard = (bytes: Uint8Array): boolean =>
  bytes[1] === KINDS.split || bytes[1] === KINDS.freeze

/** `start`: where the command begins in `bytes`. */
export const isAbsorb = (bytes: Uint8Array, start = 0): boolean => bytes[start + 1] === KINDS.absorb

export const isPrepare = (bytes: Uint8Array): boolean =>
  bytes[1] === KINDS.prepare || bytes[1] === KINDS.prepareShared

/** Whether the command may change or gain keys, and so needs a revision. Looks at no more than it must. */
export const takesRevision = (bytes: Uint8Array): boolean =>
  bytes[1] === KINDS.write ||
  bytes[1] === KINDS.writeBorrowed ||
  bytes[1] === KINDS.leaseRevoke ||
  bytes[1] === KINDS.absorb

/** Whether the command's header says which write of a session it is. */
export const isOfSession = (bytes: Uint8Array): boolean => ((bytes[2] ?? 0) & FLAG_SESSION) !== 0

export const isStamped = (bytes: Uint8Array): boolean => ((bytes[2] ?? 0) & FLAG_STAMP) !== 0

/** Whether the command is a put on its own, whose header names no more than a user, a session and a revision. `opAt`: where its operation begins. */
export const isWriteOfOneKey = (bytes: Uint8Array, opAt: number): boolean =>
  bytes[0] === COMMAND_FORMAT &&
  bytes[1] === KINDS.write &&
  ((bytes[2] ?? FLAGS) & ~(FLAG_AUTH | FLAG_SESSION | FLAG_STAMP)) === 0 &&
  bytes[opAt] === OPS.put

/** The same command with the revision that the oracle gave it. */
export function stamped(bytes: Uint8Array, stamp: Revision): Uint8Array {
  if (bytes[2] !== 0) return withHeader(bytes, withStamp(commandHeader(bytes), stamp))
  const out = new ByteWriter(bytes.length + STAMP_BYTES_MAX)
  return out.u8(COMMAND_FORMAT).u8(bytes[1]!).u8(FLAG_STAMP).varint(stamp).raw(bytes.subarray(3)).finish()
}

const STAMP_BYTES_MAX = 8

const withStamp = ({ authRevision, session, writable }: CommandHeader, stamp: Revision): CommandHeader =>
  writable === undefined ? { authRevision, session, stamp } : { authRevision, session, writable, stamp }

/** A prepare as its leader proposes it: the transaction's revision will be above `after`. */
export function prepareAbove(bytes: Uint8Array, after: Revision, shared = false): Uint8Array {
  const input = new ByteReader(bytes)
  const { kind, header } = readStart(input)
  if (kind !== KINDS.prepare) return bytes
  // What the coordinator wrote in its place.
  input.varint()
  const out = new ByteWriter().u8(COMMAND_FORMAT).u8(shared ? KINDS.prepareShared : kind)
  writeHeader(out, header)
  return out
    .varint(after)
    .raw(bytes.subarray(bytes.length - input.remaining))
    .finish()
}

export const withBorrowedLeases = (write: Uint8Array): Uint8Array =>
  new ByteWriter(write.length).u8(COMMAND_FORMAT).u8(KINDS.writeBorrowed).raw(write.subarray(2)).finish()

/** The same command behind another header. */
export function withHeader(bytes: Uint8Array, header: CommandHeader): Uint8Array {
  const input = new ByteReader(bytes)
  const { kind } = readStart(input)
  const out = new ByteWriter()
  out.u8(COMMAND_FORMAT).u8(kind)
  writeHeader(out, header)
  return out.raw(bytes.subarray(bytes.length - input.remaining)).finish()
}

function writeHeader(out: ByteWriter, { authRevision, session, writable, stamp }: CommandHeader): void {
  out.u8(
    (authRevision === null ? 0 : FLAG_AUTH) |
      (session === null ? 0 : FLAG_SESSION) |
      (writable === undefined ? 0 : FLAG_WRITABLE) |
      (stamp === undefined ? 0 : FLAG_STAMP),
  )
  if (authRevision !== null) out.varint(authRevision)
  if (session !== null) out.u64(session.session).varint(session.sequence).varint(session.acknowledgedBelow)
  if (writable !== undefined) {
    out.varint(writable.length)
    for (const range of writable) writeRange(out, range)
  }
  if (stamp !== undefined) out.varint(stamp)
}

export const readSessionTag = (input: ByteReader): SessionTag => ({
  session: sessionId(input.u64()),
  sequence: input.varint(),
  acknowledgedBelow: input.varint(),
})

function readStart(input: ByteReader): { kind: number; header: CommandHeader } {
  const format = input.u8()
  if (format !== COMMAND_FORMAT) throw new MalformedError(`command format ${format} is not known`)
  const kind = input.u8()
  const flags = input.u8()
  if ((flags & ~FLAGS) !== 0) throw new MalformedError(`command flags ${flags} are not known`)
  const authRevision = flags & FLAG_AUTH ? input.varint() : null
  const session = flags & FLAG_SESSION ? readSessionTag(input) : null
  const plain = { authRevision, session }
  if ((flags & (FLAG_WRITABLE | FLAG_STAMP)) === 0) return { kind, header: plain }
  const header =
    (flags & FLAG_WRITABLE) === 0 ? plain : { authRevision, session, writable: readMany(input, readRange) }
  return { kind, header: flags & FLAG_STAMP ? withStamp(header, input.varint()) : header }
}

function readBody(kind: number, input: ByteReader): ShardCommand {
  switch (kind) {
    case KINDS.write:
      return { kind: 'write', op: readOp(input, 0) }
    case KINDS.writeBorrowed:
      return { kind: 'write', op: readOp(input, 0), borrowed: true }
    case KINDS.compact:
      return { kind: 'compact', revision: input.varint() }
    case KINDS.leaseGrant:
      return { kind: 'leaseGrant', id: leaseId(input.u64()), ttl: input.varint() }
    case KINDS.leaseRevoke:
      return { kind: 'leaseRevoke', id: leaseId(input.u64()) }
    case KINDS.sessionOpen:
      return { kind: 'sessionOpen', lease: leaseId(input.u64()) }
    case KINDS.sessionOpenLendable:
      return { kind: 'sessionOpen', lease: leaseId(input.u64()), lendable: true }
    case KINDS.authFence:
      return { kind: 'authFence', fence: { revision: input.varint(), enabled: input.bool() } }
    case KINDS.publish:
      return { kind: 'publish', index: input.varint() }
    case KINDS.guard:
      return { kind: 'guard', guard: readGuard(input) }
    case KINDS.reclaim:
      return { kind: 'reclaim', revision: input.varint(), bytes: input.varint() }
    case KINDS.recount:
      return { kind: 'recount', bytes: input.signed() }
    case KINDS.endDense:
      return { kind: 'endDense' }
    case KINDS.nextLevel:
      return { kind: 'nextLevel' }
    case KINDS.split:
      return {
        kind: 'split',
        at: input.bytes(),
        right: groupId(input.varint()),
        epoch: input.varint(),
      }
    case KINDS.freeze:
      return readMergeCommand('freeze', input)
    case KINDS.absorb:
      return readMergeCommand('absorb', input)
    case KINDS.widenSessions:
      return readMergeCommand('widenSessions', input)
    case KINDS.prepare: {
      const after = input.varint()
      return { kind: 'prepare', after, endedBelow: input.varint(), prepare: readPrepare(input) }
    }
    case KINDS.prepareShared: {
      const after = input.varint()
      return { kind: 'prepare', shared: true, after, endedBelow: input.varint(), prepare: readPrepare(input) }
    }
    case KINDS.decide:
      return { kind: 'decide', id: readId(input), outcome: readOutcome(input) }
    case KINDS.decideWithAnswer: {
      const decision = { id: readId(input), outcome: readOutcome(input) }
      return { kind: 'decide', ...decision, answer: readKeptReply(input) }
    }
    case KINDS.end:
      return { kind: 'end', id: readId(input), outcome: readOutcome(input) }
    case KINDS.forget:
      return { kind: 'forget', id: readId(input) }
    default:
      throw new MalformedError(`command kind ${kind} is not known`)
  }
}

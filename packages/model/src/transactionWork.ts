import { ByteReader, ByteWriter, MalformedError, readMany } from './codec.js'
import { readSessionTag, type SessionTag } from './command.js'
import { readOp, writeOp } from './opCodec.js'
import { leaseId, NO_LEASE, sessionId, type LeaseId, type SessionId } from './ids.js'
import { isPoint, rangeContains, type KeyRange } from './range.js'
import { readRange, writeRange } from './rangeCodec.js'
import { EMPTY } from './bytes.js'
import type { Op } from './ops.js'
import { kindTable } from './level.js'

/**
 * What a transaction does, as every shard that takes part keeps it until the end. The operation stays whole, so that
 * branches and positions are counted alike everywhere; each shard carries out what lies in its range.
 */
export type TransactionWork = OperationWork | RevokeWork | LendWork

export type OperationWork =
  | { readonly kind: 'op'; readonly op: Op; readonly session?: SessionWrite }
  /**
   * An operation that attaches keys to leases. The leases' home takes part, whether it has keys of it or not, and
   * remembers `ranges`: where the keys are that it has not itself.
   */
  | {
      readonly kind: 'attach'
      readonly op: Op
      readonly leases: readonly LeaseId[]
      readonly ranges: readonly KeyRange[]
      readonly session?: SessionWrite
    }

/** The lease ends with all its keys. `ranges`: where else the home is believed to know of keys. */
export interface RevokeWork {
  readonly kind: 'revoke'
  readonly lease: LeaseId
  readonly ranges: readonly KeyRange[]
}

/** The shards with keys of `range` know the session from then on, and its home knows that they do. */
export interface LendWork {
  readonly kind: 'lend'
  /** Null: only the lease is lent. */
  readonly session: SessionId | null
  /** The session's: both end together, in all shards. */
  readonly lease: LeaseId
  readonly range: KeyRange
}

/** Which write of which session it is. Of a session that is not lent, only its home is told. */
export interface SessionWrite {
  readonly tag: SessionTag
  /** The session's, which must not end before the write is decided. The home fills it in; elsewhere, none. */
  readonly lease: LeaseId
}

/** Whether a client asked for it, and it may change keys and answer something. */
export const isOperation = (work: TransactionWork): work is OperationWork =>
  work.kind === 'op' || work.kind === 'attach'

const WORKS = { op: 1, attach: 2, revoke: 3, session: 4, lend: 5, lendLease: 6 } as const
export const WORK_KINDS = kindTable(WORKS, {
  op: 1,
  attach: 1,
  revoke: 1,
  session: 1,
  lend: 4,
  lendLease: 10,
})

/** Which leases a transaction holds while it is prepared: those who attach do it together, who ends one does it alone. */
export interface LeaseLocks {
  readonly leases: readonly LeaseId[]
  readonly ends: boolean
}

const NO_LEASES: LeaseLocks = { leases: [], ends: false }

/** What `work` holds of leases. Looks at no more than it must. */
export function leaseLocksOf(work: Uint8Array): LeaseLocks {
  const holds = work[0]
  if (holds === undefined || holds === WORKS.op) return NO_LEASES
  const input = new ByteReader(work)
  const first = input.u8()
  const session = first === WORKS.session ? readSessionWrite(input) : null
  const own = session === null || session.lease === NO_LEASE ? [] : [session.lease]
  const kind = session === null ? first : input.u8()
  if (kind === WORKS.revoke || kind === WORKS.lend || kind === WORKS.lendLease)
    return { leases: [leaseId(input.u64())], ends: kind === WORKS.revoke }
  const attached = kind === WORKS.attach ? readMany(input, () => leaseId(input.u64())) : []
  return { leases: [...own, ...attached], ends: false }
}

/** Which write of a session it is, as the session's home knows it; null: of none. Looks at no more than it must. */
export function sessionWriteOf(work: Uint8Array): SessionWrite | null {
  if (work[0] !== WORKS.session) return null
  const input = new ByteReader(work)
  input.u8()
  return readSessionWrite(input)
}

/** Which session is lent; null: it does something else. Looks at no more than it must. */
export function lentBy(work: Uint8Array): SessionId | null {
  const decoded = work[0] === WORKS.lend ? decodeWork(work) : null
  return decoded?.kind === 'lend' ? decoded.session : null
}

function writeSessionWrite(out: ByteWriter, { tag, lease }: SessionWrite): void {
  out.u64(tag.session).varint(tag.sequence).varint(tag.acknowledgedBelow).u64(lease)
}

const readSessionWrite = (input: ByteReader): SessionWrite => ({
  tag: readSessionTag(input),
  lease: leaseId(input.u64()),
})

export function encodeWork(work: TransactionWork): Uint8Array {
  const out = new ByteWriter()
  if (isOperation(work) && work.session !== undefined) writeSessionWrite(out.u8(WORKS.session), work.session)
  out.u8(work.kind === 'lend' && work.session === null ? WORKS.lendLease : WORKS[work.kind])
  switch (work.kind) {
    case 'op':
      break
    case 'attach':
      out.varint(work.leases.length)
      for (const lease of work.leases) out.u64(lease)
      writeRanges(out, work.ranges)
      break
    case 'revoke':
      writeRanges(out.u64(work.lease), work.ranges)
      return out.finish()
    case 'lend':
      out.u64(work.lease)
      if (work.session !== null) out.u64(work.session)
      writeRange(out, work.range)
      return out.finish()
  }
  writeOp(out, work.op)
  return out.finish()
}

function writeRanges(out: ByteWriter, ranges: readonly KeyRange[]): void {
  out.varint(ranges.length)
  for (const range of ranges) writeRange(out, range)
}

export function decodeWork(bytes: Uint8Array): TransactionWork {
  const input = new ByteReader(bytes)
  const work = readWork(input.u8(), input)
  input.end()
  return work
}

function readWork(kind: number, input: ByteReader): TransactionWork {
  switch (kind) {
    case WORKS.session: {
      const session = readSessionWrite(input)
      const work = readWork(input.u8(), input)
      if (!isOperation(work) || work.session !== undefined)
        throw new MalformedError('only an operation belongs to a session, and to one')
      return { ...work, session }
    }
    case WORKS.op:
      return { kind: 'op', op: readOp(input, 0) }
    case WORKS.attach: {
      const leases = readMany(input, () => leaseId(input.u64()))
      const ranges = readMany(input, () => readRange(input))
      return { kind: 'attach', leases, ranges, op: readOp(input, 0) }
    }
    case WORKS.revoke: {
      const lease = leaseId(input.u64())
      return { kind: 'revoke', lease, ranges: readMany(input, () => readRange(input)) }
    }
    case WORKS.lendLease:
      return { kind: 'lend', lease: leaseId(input.u64()), session: null, range: readRange(input) }
    case WORKS.lend: {
      const lease = leaseId(input.u64())
      return { kind: 'lend', lease, session: sessionId(input.u64()), range: readRange(input) }
    }
    default:
      throw new MalformedError(`work of kind ${kind} is not known`)
  }
}

/** The operation without the values of puts outside `range`: nobody there asks for them. */
export function opFor(op: Op, range: KeyRange): Op {
  switch (op.kind) {
    case 'put':
      return rangeContains(range, op.key) ? op : { ...op, value: EMPTY }
    case 'txn':
      return {
        ...op,
        compares: op.compares.map(compare =>
          compare.target !== 'value' || !isPoint(compare.range) || rangeContains(range, compare.range.start)
            ? compare
            : { ...compare, operand: EMPTY },
        ),
        success: op.success.map(nested => opFor(nested, range)),
        failure: op.failure.map(nested => opFor(nested, range)),
      }
    default:
      return op
  }
}

import {
  ALL_KEYS,
  commandHeader,
  compareBytes,
  decodeShardCommand,
  decodeWork,
  isOperation,
  type Entry,
  type GroupConfig,
  type GroupId,
  type Index,
  type KeyRange,
  type LeaseId,
  type NodeId,
  type Op,
  type Revision,
  type RevisionEvents,
  type SessionTag,
  type ShardCommand,
  rangeContains,
  rangesFrom,
  takesRevision,
  toKeyString,
} from '@kvorum/model'
import { ownsCommand, SPLIT_BASE } from '@kvorum/machine'
import { decodeConfig, isJoint } from '@kvorum/raft'
import { evaluate } from '../check/kvReference.js'
import { Truth } from '../check/kvView.js'
import { votingNodes } from '../invariants/ledger.js'
import { TransactionEnds, type Outcomes } from '../invariants/transactionEnds.js'
import { LeaseTruth } from './leaseTruth.js'
import { Refusals, wantedBy } from './refusals.js'
import { SessionTruth } from './sessionTruth.js'
import { endOfLease, TransactionTruth, type Objections } from './transactionTruth.js'
import { Failure } from '../invariants/failure.js'

/** What an entry came to, by the reference. */
export interface Deed {
  readonly command: ShardCommand | null
  readonly refused: boolean
  /** Null when no key changed. */
  readonly change: RevisionEvents | null
  /** The change is a part of one over several groups, all at one revision. */
  readonly shared?: boolean
  /** The lease that ends in several groups at this revision. */
  readonly ends?: LeaseId
  /** Its revision came from the oracle. */
  readonly stamped?: boolean
  /** A transaction that needs room has been prepared. */
  readonly reservedRoom?: boolean
  /** What was split off. */
  readonly right?: GroundTruth
}

/** What a group begins with: its keys (null: the meta group, whose commands are not the shards'), and their past. */
export interface Beginning {
  readonly range: KeyRange | null
  /** Writes have a revision before they are in the log. */
  readonly oracle?: boolean
  /** The nodes whose replicas vote; absent: they are not followed until they change. */
  readonly voters?: readonly NodeId[]
  /** Of transactions, in all groups. */
  readonly outcomes: Outcomes
}

interface Half {
  readonly epoch: number
  readonly truth: Truth
  readonly refusals: Refusals
  readonly transactions: TransactionTruth
  readonly sessions: SessionTruth
}

/**
 * What one group's committed log says that its state must be: entries are carried out by the reference, in the
 * order in which the first replica applied them. Everything clients saw is compared with it.
 */
export class GroundTruth {
  readonly group: GroupId
  readonly truth: Truth
  readonly leases = new Map<LeaseId, number>()
  /** The committed log, from where it begins. */
  readonly entries: Entry[] = []
  /** Before the first entry: of a right half its birth. */
  readonly base: Index
  range: KeyRange | null
  /** The nodes that vote in its newest configuration, or in either half of a joint one. */
  voters: readonly NodeId[]
  /** Another group has its keys. Replicas that are behind may still apply its log. */
  isAbsorbed = false
  /** The entry that froze it; null: none has. */
  frozenAt: Index | null = null
  readonly #refusals: Refusals
  readonly #transactions: TransactionTruth
  readonly #elsewhere: LeaseTruth
  readonly #sessions: SessionTruth
  readonly #outcomes: Outcomes
  #oracle: boolean
  #epoch: number
  #joint = false

  constructor(
    group: GroupId,
    { range, oracle = false, voters = [], outcomes }: Beginning,
    half: Half | null = null,
  ) {
    this.group = group
    this.#outcomes = outcomes
    this.#elsewhere = new LeaseTruth(group, this.leases)
    this.#sessions = half?.sessions ?? new SessionTruth(group)
    this.range = range
    this.voters = voters
    this.base = half === null ? 0 : SPLIT_BASE.index
    this.truth = half?.truth ?? new Truth()
    this.#refusals = half?.refusals ?? new Refusals()
    this.#transactions = half?.transactions ?? new TransactionTruth(new TransactionEnds(outcomes))
    this.#oracle = oracle
    this.#epoch = half?.epoch ?? 1
  }

  get applied(): Index {
    return this.base + this.entries.length
  }

  get sessionWrites(): readonly SessionTag[] {
    return this.#sessions.writes()
  }

  /** The next committed entry, applied for the first time anywhere. */
  apply(entry: Entry, truthOf: (group: GroupId) => GroundTruth): Deed {
    this.entries.push(entry)
    const { range } = this
    if (entry.kind === 'config') this.#configure(decodeConfig(entry.data))
    if (range === null || entry.kind !== 'normal') return { command: null, refused: false, change: null }
    const command = decodeShardCommand(entry.data)
    const { session, authRevision, stamp } = commandHeader(entry.data)
    const refused: Deed = { command, refused: true, change: null }
    if (command.kind === 'endDense') this.#oracle = true
    if (command.kind === 'split') return this.#split(command, range) ?? refused
    if (this.#oracle && stamp === undefined && takesRevision(entry.data)) return refused
    if (command.kind === 'absorb') this.#absorb(truthOf(command.right), command.epoch)
    if (this.#transactions.isFrozen && takesRevision(entry.data)) return refused
    if (this.#transactions.isFrozen && command.kind === 'recount') return refused
    if (this.#transactions.isLocked(command, session, this.#sessions)) return refused
    if (command.kind === 'leaseRevoke' && this.#elsewhere.isElsewhere(command.id)) return refused
    const isOutdated = this.#refusals.isOutdated(command, authRevision)
    const isWithoutRoom = this.#refusals.isWithoutRoom(command, range)
    if (command.kind === 'prepare') return this.#prepare(command, range, { isOutdated, isWithoutRoom })
    if (isOutdated) return refused
    if (!ownsCommand(range, command)) return refused
    if (session !== null && !this.#firstTime(session)) return refused
    if (isWithoutRoom) return refused
    this.#refusals.take(command, this.truth)
    const deed = this.#carryOut(command, entry.index, stamp ?? 0)
    if (deed.change !== null) {
      this.truth.append(deed.change)
      this.#refusals.wrote(deed.change)
    }
    return { ...deed, stamped: this.#oracle }
  }

  #configure(config: GroupConfig): void {
    this.#joint = isJoint(config)
    this.voters = votingNodes(config)
  }

  /** Null: it is refused, or done already. */
  #split({ at, right, epoch }: ShardCommand & { kind: 'split' }, range: KeyRange): Deed | null {
    const isInside = rangeContains(range, at) && compareBytes(at, range.start) > 0
    const isBusy =
      !this.#oracle ||
      this.#joint ||
      this.truth.compacted !== this.#refusals.reclaimed ||
      this.#transactions.endsLentSession(this.#sessions)
    if (epoch <= this.#epoch || !isInside || isBusy) return null
    const start = Buffer.from(at)
    const left = { start: range.start, end: start }
    const beginning = {
      range: { start, end: range.end },
      oracle: true,
      voters: this.voters,
      outcomes: this.#outcomes,
    }
    const truth = this.truth.split(toKeyString(start))
    const refusals = this.#refusals.split()
    const transactions = this.#transactions.split(left, beginning.range, right)
    const sessions = this.#sessions.split(right)
    const born = new GroundTruth(right, beginning, { epoch, truth, refusals, transactions, sessions })
    // Leases stay where they are: the right half may have keys of any of them.
    this.#elsewhere.attached(this.leases.keys(), [beginning.range])
    this.range = left
    this.#epoch = epoch
    return {
      command: { kind: 'split', at: start, right, epoch },
      refused: false,
      change: null,
      right: born,
    }
  }

  #absorb(right: GroundTruth, epoch: number): void {
    if (epoch <= this.#epoch || this.#transactions.hasLocks) return
    if (!right.#transactions.isFrozen || right.truth.compacted !== this.truth.compacted)
      throw new Failure('a shard is absorbed that is not frozen, or is compacted differently', {
        group: right.group,
      })
    this.range = { start: this.range!.start, end: right.range!.end }
    this.#epoch = epoch
    this.truth.absorb(right.truth)
    this.#refusals.absorb(right.#refusals)
    this.#sessions.absorb(right.#sessions, this.range.start.length === 0)
    this.#elsewhere.grown(this.range.end)
    right.isAbsorbed = true
  }

  #widen(merged: KeyRange): void {
    for (const range of rangesFrom([merged], this.range!.end)) {
      const leases = this.#elsewhere.partlyIn(range).filter(lease => this.#sessions.isLentWith(lease))
      if (!leases.some(lease => this.#transactions.isEnding(lease))) this.#elsewhere.attached(leases, [range])
    }
  }

  /** Whether this write of a session is carried out: the session lives, and never had this sequence. */
  #firstTime(tag: SessionTag): boolean {
    if (this.#sessions.leaseOf(tag) === null) return false
    this.#sessions.answered(tag)
    return true
  }

  /** Of the home: whether the end of the lease would reach this key. */
  lists(lease: LeaseId, key: Uint8Array): boolean {
    return this.#elsewhere.lists(lease, key)
  }

  #openSession(lease: LeaseId, index: Index, lendable: boolean): boolean {
    return this.leases.has(lease) && this.#sessions.open(lease, index, lendable)
  }

  #carryOut(command: ShardCommand, index: Index, stamp: Revision): Deed {
    const refused: Deed = { command, refused: true, change: null }
    const { truth, leases } = this
    const revision = stamp === 0 ? truth.revision + 1 : stamp
    switch (command.kind) {
      case 'write':
        return this.#write(command, command.op, revision) ?? refused
      case 'compact':
        if (command.revision > Math.max(truth.revision, stamp) || command.revision <= truth.compacted)
          return refused
        truth.compact(command.revision)
        return { command, refused: false, change: null }
      case 'publish':
        return { command, refused: false, change: null }
      case 'prepare':
      case 'decide':
      case 'end':
      case 'forget':
        return this.#takePart(command)
      case 'leaseGrant':
        if (leases.has(command.id)) return refused
        leases.set(command.id, command.ttl)
        return { command, refused: false, change: null }
      case 'authFence':
        return { command, refused: false, change: null }
      case 'leaseRevoke': {
        if (!leases.has(command.id)) return refused
        this.#elsewhere.ended(command.id)
        this.#sessions.ended(command.id)
        return { command, refused: false, change: endOfLease(truth, command.id, revision) }
      }
      case 'sessionOpen':
        return {
          command,
          refused: !this.#openSession(command.lease, index, command.lendable === true),
          change: null,
        }
      case 'freeze':
        if (truth.compacted === command.compacted && this.#refusals.reclaimed === command.compacted)
          this.#transactions.freeze()
        if (this.#transactions.isFrozen) this.frozenAt ??= index
        return { command, refused: false, change: null }
      case 'widenSessions':
        this.#widen(command.range)
        return { command, refused: false, change: null }
      case 'absorb':
      case 'guard':
      case 'reclaim':
      case 'recount':
      case 'endDense':
      case 'nextLevel':
      case 'split':
        return { command, refused: false, change: null }
    }
  }

  #prepare(command: ShardCommand & { kind: 'prepare' }, range: KeyRange, objections: Objections): Deed {
    const isNew = !this.#transactions.has(command.prepare)
    const deed = this.#takePart(command, objections)
    const work = decodeWork(command.prepare.work)
    const needsRoom = isOperation(work) && wantedBy(work.op, range) > 0
    return { ...deed, reservedRoom: isNew && needsRoom && this.#transactions.has(command.prepare) }
  }

  #takePart(command: ShardCommand, objections: Objections = {}): Deed {
    const outcome = this.#transactions.apply(command, this.truth, {
      range: this.range ?? ALL_KEYS,
      leases: this.#elsewhere,
      sessions: this.#sessions,
      ...objections,
    })
    if (outcome.work?.kind === 'lend' && outcome.work.session !== null && this.range?.start.length !== 0)
      this.#sessions.borrow(outcome.work.session, outcome.work.lease)
    const ends = this.#elsewhere.carriedOut(outcome)
    const deed = { command, refused: false, change: outcome.change, shared: true }
    if (ends === undefined) return deed
    this.#sessions.ended(ends)
    return { ...deed, ends }
  }

  #write(command: ShardCommand, op: Op, revision: Revision): Deed | null {
    const { truth, leases } = this
    const effect = evaluate(truth.view(revision - 1), op, revision)
    if (effect === null) return null
    const { events } = effect
    // That a borrowed lease exists is checked against the log of its home (I38).
    const isBorrowed = command.kind === 'write' && command.borrowed === true
    if (
      !isBorrowed &&
      events.some(({ kind, kv }) => kind === 'put' && kv.lease !== 0n && !leases.has(kv.lease))
    )
      return null
    return { command, refused: false, change: events.length === 0 ? null : { revision, events } }
  }
}

import { Queue } from '@kvorum/model'
import type {
  GroupId,
  Judgement,
  KeptReply,
  KeyRange,
  KvError,
  Incarnation,
  Index,
  LeaseId,
  Millis,
  Op,
  OpReply,
  Revision,
  SessionId,
  SessionTag,
  Term,
  TransactionAge,
  TransactionId,
} from '@kvorum/model'
import type { Coordinator, Footprint, ShardMap } from '@kvorum/placement'
import type { Call } from '../calls/calls.js'
import type { Turn } from '../state/state.js'
import type { BorrowedLeases } from './borrowedLeases.js'
import type { LeasedWrites } from './leasedWrites.js'

/** What this node does as a coordinator; all of it dies with the process (see orphans.ts). */
export interface TransactionDuty {
  readonly coordinator: Incarnation
  nextSequence: number
  /** Counts transactions as they arrive, where `nextSequence` counts their tries. */
  nextAge: number
  /** Tries that are not over, oldest first. Not a Map, which would keep finished ones alive (see IdMap). */
  readonly running: Running[]
  /** Transactions that others with the same keys wait for; see admission.ts. */
  readonly admitted: ClientTransaction[]
  /** Shards that do not answer, with the transactions that wait for them; see silentShards.ts. */
  readonly silent: Map<GroupId, ClientTransaction[]>
  /** Writes that wait until their shard has the session, by both. */
  readonly borrowing: Map<string, Call[]>
  readonly borrowedLeases: BorrowedLeases
  /** Some of them may belong to a leadership that has ended. */
  hasFormerLoans: boolean
  readonly leasedWrites: LeasedWrites
  /** Writes to which their session's home has no answer, with the shape that their shard had then; see homeAnswers.ts. */
  readonly newToHome: WeakMap<Call, string>
  /** Requests for the keys of a lease, with the transactions that they wait for; see leases/timeToLive.ts. */
  readonly awaitedLocks: WeakMap<Call, readonly TransactionId[]>
  /** To be done again, after a while. */
  waiting: readonly { readonly due: Millis; readonly run: (turn: Turn) => void }[]
}

/** What a client asked for, or a lease whose time is up; it may take several tries. */
export interface ClientTransaction {
  readonly call: Call
  readonly task: Task
  /** The same for all its tries. */
  readonly age: TransactionAge
  /** Null: the task names no keys. */
  readonly footprint: Footprint | null
  /** A copy of the footprint's bits for all its keys. Every new transaction is compared with them, so they are kept at hand. */
  readonly keyBits: number
  tries: number
  /** Where its leases may have keys outside the home, as earlier tries found out; see leaseRights.ts. */
  leaseRanges: readonly KeyRange[]
  isAdmitted: boolean
  /** Transactions that wait for it. */
  readonly waiters: ClientTransaction[]
}

export type Task =
  /** `session`: which write of a session it is; null: of none. */
  | { readonly kind: 'op'; readonly op: Op; readonly session: SessionTag | null }
  /** The end of a lease, by this node as the leader of its home, in this term. */
  | { readonly kind: 'revoke'; readonly lease: LeaseId; readonly home: GroupId; readonly term: Term }
  /** The shards with keys of `range` get to know a session, or (null) only a lease. */
  | {
      readonly kind: 'lend'
      readonly session: SessionId | null
      readonly lease: LeaseId
      readonly home: GroupId
      readonly range: KeyRange
    }

/** One try. */
export interface Running {
  readonly work: ClientTransaction
  /** By which it was routed. */
  readonly map: ShardMap
  coordinator: Coordinator
  /** By group; the groups in the order of their keys. */
  readonly parts: ReadonlyMap<GroupId, RunningPart>
  readonly since: Millis
  /** What the operation comes to, known when all have voted and the revision is there. */
  chosen: { readonly branches: readonly boolean[]; readonly revision: Revision } | null
  /** Why the client is refused although every shard prepared; null: it is not. */
  refused: KvError | null
  /** What the session's home said of the write instead of preparing it; null: nothing. */
  known: KeptReply | null
  /** The client has been answered, or gets its answer from a later try. */
  answered: boolean
}

export interface RunningPart {
  readonly group: GroupId
  /** Where it lies; all in the shard, as it was when it prepared. */
  readonly ranges: readonly KeyRange[]
  /** The encoded prepare. */
  readonly prepare: Uint8Array
  readonly work: Uint8Array
  judgement: Judgement | null
  /** Where the prepare stands in the group's log. */
  index: Index
  answers: readonly (OpReply | null)[] | null
}

export const createTransactionDuty = (coordinator: Incarnation, first: number): TransactionDuty => ({
  coordinator,
  nextSequence: first,
  nextAge: first,
  running: [],
  admitted: [],
  silent: new Map(),
  borrowing: new Map(),
  borrowedLeases: new Map(),
  hasFormerLoans: false,
  leasedWrites: { seen: new Set(), waiting: new Map(), queued: new Queue(), waited: new WeakSet() },
  newToHome: new WeakMap(),
  awaitedLocks: new WeakMap(),
  waiting: [],
})

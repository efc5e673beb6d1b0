import type { MemberAlarm } from './alarm.js'
import type { Level } from './level.js'
import type { StageTimes } from './stages.js'
import type { StoreAnswer, StoreNeed } from './store.js'
import type { AuthState } from './auth.js'
import type { ClusterId, GroupId, Index, Millis, NodeId, Revision, Term } from './ids.js'
import type {
  ClientRequest,
  ClientResult,
  GroupStatus,
  ReplyHeader,
  RequestId,
  WatchRequest,
  WatchResponse,
} from './request.js'
import type { KeyRange } from './range.js'
import type { ShardPlan, ShardsView } from './shards.js'

/**
 * A running node as its edges see it: the one thing the server room, an embedding program and the tests hold.
 * Implemented by node/driver; a fake of it is enough to test an edge.
 */
export interface KvNode {
  readonly cluster: ClusterId
  readonly self: NodeId
  /** Every request ends: with an answer, a refusal, or a timeout whose outcome is 'unknown'. Never rejects. */
  request(request: ClientRequest, options?: RequestOptions): Promise<ClientResult>
  /** The same for whoever asks very often. `asker` hears of the end once, and never before this has returned. */
  ask(request: ClientRequest, timeoutMs: Millis, asker: Asker): RequestId
  /** Nobody wants the answer any more: it comes soon, and says so. */
  giveUp(id: RequestId): void
  /** `receive` is called in order, never inside `send`. */
  openWatch(receive: (response: WatchResponse) => void): WatchStream
  /** What this node knows now, without asking anybody. */
  status(): NodeStatus
  /** The node that leads the meta group, as far as this one knows; 0n: nobody. Part of the status, and cheap. */
  leaderNode(): NodeId | 0n
  /** The members as the meta group knows them, local; ask a 'barrier' first where it must be fresh. */
  members(): readonly Member[]
  /**
   * The shards as the meta group knows them, local; ask a 'barrier' first where they must be fresh. Null: not known yet.
   */
  shards(): ShardsView | null
  /** What the balancer would do, by what this node knows. Null: the shards are not known yet. */
  shardPlan(): ShardPlan | null
  /** Whether it is a learner among the members, as far as this node knows; looked at for every call. */
  isLearner(): boolean
  /**
   * All rows of this node's state at one moment, which is not before the call. Null: it has no state that could
   * be trusted, or it is stopping.
   */
  holdState(): Promise<HeldState | null>
  /**
   * Users and roles as this node's meta group has them, local; ask a 'barrier' first where they must be fresh. Null:
   * not known, because the node is starting or its state is being replaced.
   */
  auth(): AuthState | null
  /** Hands leaderships to others, refuses new requests, finishes those in progress, and closes. */
  stop(): Promise<void>
}

/** Pins old data in the state store until it is closed. */
export interface HeldState {
  /** What was written above it is to be left out: not all of it is here. Null: all of the state is whole. */
  readonly revision: Revision | null
  /**
   * Each shard, in the order of their keys, where some of them are elsewhere: rows of a shard are then asked for through
   * it. Absent: all shards are here.
   */
  readonly shards?: readonly HeldShard[]
  /** Rejects when the store cannot be read, or has been closed. */
  fetch(need: StoreNeed): Promise<StoreAnswer>
  close(): void
}

/** A shard that is elsewhere can change at any time: what is read of it is what was held, or nothing. */
export interface HeldShard {
  readonly group: GroupId
  readonly range: KeyRange
  readonly here: boolean
  /** Of rows of this shard; scans go forward. Rejects with HeldStateLost where they are not to be had any more. */
  fetch(need: StoreNeed): Promise<StoreAnswer>
}

/** A shard that is elsewhere was cut, compacted or out of reach while its rows were read: another try may do. */
export class HeldStateLost extends Error {
  override readonly name = 'HeldStateLost'
}

export interface Asker {
  /** Noted by the node. */
  askedAt: Millis
  /** A read may be answered with `DEFERRED`. */
  readonly deferrable?: boolean
  /** `times`: where the time went; null: the node does not say. */
  answered(result: ClientResult, times: StageTimes | null): void
}

export interface RequestOptions {
  /** After this the answer is a timeout. Default: 5 s and two election timeouts, as in etcd. */
  readonly timeoutMs?: Millis
  readonly signal?: AbortSignal
  /** Where the time that the request takes is added, before it is answered. */
  readonly stages?: StageTimes
  /** A read may be answered with `DEFERRED`. */
  readonly deferrable?: boolean
}

export interface WatchStream {
  /** Requests are taken in order; 'created' answers come in the same order. */
  send(request: WatchRequest): void
  /** The client has taken this many bytes: frees the stream's share of the send queue. */
  consumed(bytes: number): void
  close(): void
}

/** A node as MemberList shows it. Not started yet: empty name and client URLs. */
export interface Member {
  readonly id: NodeId
  readonly name: string
  readonly peerUrls: readonly string[]
  readonly clientUrls: readonly string[]
  readonly learner: boolean
  /** Absent: it is in none. */
  readonly zone?: string
}

export interface NodeStatus {
  readonly header: ReplyHeader
  /** The meta group's leader, 0 when unknown. */
  readonly leader: bigint
  readonly term: Term
  /** Of the first shard's log, before and after it is split; of the meta group's where this node has no replica of it. */
  readonly logTerm: Term
  readonly committed: Index
  readonly applied: Index
  readonly revision: Revision
  readonly learner: boolean
  /** The groups in which this member is still to get its vote. With --replicas, shards are not listed. */
  readonly awaitingVote?: readonly GroupId[]
  /** Logical bytes of all versions kept (what the quota counts), and bytes of the state store on disk. */
  readonly logicalBytes: number
  readonly diskBytes: number
  /** Most logical bytes before writes are refused; 0: no bound. */
  readonly quotaBytes: number
  readonly alarms: readonly MemberAlarm[]
  /** What the cluster says it is, `X.Y.0` as etcd counts; empty until that is known. */
  readonly clusterVersion: string
  /** The same as the meta group has it, with the downgrades: see placement/src/clusterVersion.ts. */
  readonly agreedVersion: string
  /** What a release must know to open this node's data directory. */
  readonly level: Level
  /** The highest of all members' levels that this node has heard of. */
  readonly highestLevel: Level
  /** May it serve: it has a leader it can reach and its state machine keeps up. Sentences for an operator otherwise. */
  readonly ready: boolean
  readonly problems: readonly string[]
  /** Why it gives its leaderships away at present: its `disk`, or its `event loop`; null: it need not. */
  readonly slowness: string | null
  readonly diskRoom: DiskRoomLeft
  /** Who votes in the meta group; with --replicas, at most five members do. Absent or empty: not known. */
  readonly metaVoters?: readonly bigint[]
  readonly groups: readonly GroupStatus[]
  readonly peers: readonly PeerStatus[]
  readonly counters: Readonly<Record<string, number>>
}

/**
 * How full the disk of a node is.
 *
 *     enough   everything is written
 *     low      where the node leads, it refuses writes that need space
 *     full     it acknowledges no client writes
 *     behind   nor does it have those that the others have committed, so that linearizable reads wait, too
 */
export type DiskRoomLeft = 'enough' | 'low' | 'full' | 'behind'

export interface PeerStatus {
  readonly node: bigint
  readonly connected: boolean
  readonly queuedBytes: number
  /** The member that relays messages to it. Absent: none does. */
  readonly through?: bigint
  /** What it knows, as it said last. */
  readonly level: Level
}

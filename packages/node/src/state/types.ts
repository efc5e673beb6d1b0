import type {
  BootIdentity,
  Checksum,
  ClientRequest,
  ClientResult,
  ClusterId,
  Entry,
  GroupConfig,
  GroupId,
  HardState,
  Incarnation,
  Index,
  KeyRange,
  Level,
  LogBase,
  Millis,
  NodeId,
  PeerMessage,
  PeerRefusal,
  ReplicaId,
  RequestId,
  Revision,
  StageTimes,
  StoreAnswer,
  StoreNeed,
  StoreWrite,
  StreamId,
  Term,
  WatchRequest,
  WatchResponse,
} from '@kvorum/model'
import type { Message, Persist } from '@kvorum/raft'
import type { LongCommandBound } from '@kvorum/machine'
import type { NodeRecord, ShardDescriptor } from '@kvorum/placement'
import type { MaintenanceOptions } from './maintenance.js'

/**
 * The node's two doors: everything that happens to it is an Input, everything it wants done is an Order.
 *
 *     inputs --> turn(state, inputs) --> orders --> (driver) --> inputs of a later turn
 */
export type Parcel = PeerMessage<Message>

export type Input =
  | { readonly kind: 'parcels'; readonly from: NodeId; readonly parcels: readonly Parcel[] }
  | { readonly kind: 'peerUp'; readonly node: NodeId }
  | { readonly kind: 'peerDown'; readonly node: NodeId }
  /** The transport had no room or no connection for these. */
  | { readonly kind: 'dropped'; readonly node: NodeId; readonly parcels: readonly Parcel[] }
  | { readonly kind: 'peerRefused'; readonly node: NodeId; readonly reason: PeerRefusal }
  /** The last `persist` order is durable, and took so long. */
  | { readonly kind: 'persisted'; readonly tookMs: Millis }
  /** The last `persist` order could not be written for want of space; nothing of it counts. */
  | { readonly kind: 'persistRefused' }
  /** The answer to `askRoom`: whether the disk has room for what clients write. */
  | { readonly kind: 'diskRoom'; readonly enough: boolean }
  | { readonly kind: 'stored'; readonly id: number }
  | { readonly kind: 'fetched'; readonly id: number; readonly answer: StoreAnswer }
  | { readonly kind: 'logRead'; readonly group: GroupId; readonly entries: readonly Entry[] }
  /** The log cannot give these entries: their bytes fail their checksum. */
  | { readonly kind: 'logDamaged'; readonly group: GroupId; readonly problem: string }
  | {
      readonly kind: 'request'
      readonly id: RequestId
      readonly request: ClientRequest
      readonly deadline: Millis
      /** A read may be answered with `DEFERRED`. */
      readonly deferrable?: boolean
    }
  | { readonly kind: 'cancel'; readonly id: RequestId }
  | { readonly kind: 'watchOpen'; readonly stream: StreamId }
  | { readonly kind: 'watch'; readonly stream: StreamId; readonly request: WatchRequest }
  | { readonly kind: 'watchConsumed'; readonly stream: StreamId; readonly bytes: number }
  | { readonly kind: 'watchClose'; readonly stream: StreamId }
  /** A view of the whole state is wanted, not older than this; answered by an order of this id. */
  | { readonly kind: 'holdState'; readonly id: number }
  /** Hand over leaderships and take no new requests. */
  | { readonly kind: 'drain' }

/** The clocks are inputs as well: read once, before the turn. */
export interface TurnInput {
  /** Monotonic, for timeouts and leases. */
  readonly now: Millis
  /** Wall clock, stamped into entries and used for nothing else. */
  readonly wall: Millis
  readonly inputs: readonly Input[]
  /** Bytes of committed entries that the turn may apply: `turnApplyBytesMax` unless less is asked for. */
  readonly applyBytes?: number
  /** More inputs wait than the next turn can take, or much is queued for another member. */
  readonly isBehind?: boolean
}

/** One write and one sync for everything in it. */
export interface PersistOrder {
  readonly groups: readonly { readonly group: GroupId; readonly persist: Persist }[]
  readonly peers: readonly PeerRecord[]
  readonly admitted: boolean
  /** The directory is to be marked with this level; null: it stays as it is. */
  readonly level: Level | null
  /** It cannot wait until there is room: the reserve is for it. */
  readonly essential: boolean
}

export interface FetchOrder {
  readonly id: number
  readonly need: StoreNeed
  /** All fetches of one view see the store as it was when the view's first fetch was ordered; null: as it is at this order. */
  readonly view: number | null
}

export interface Sending {
  readonly to: NodeId
  readonly parcels: Parcel[]
}

export interface Orders {
  /** May leave at once: whatever they claim is durable already. */
  send: Sending[]
  persist: PersistOrder | null
  /** Leaves as soon as `persist` is durable, before that is told. */
  sendWhenDurable: (Sending & { readonly parcels: Parcel[] })[]
  /** Is there room on the disk for what clients write? Answered by `diskRoom`. */
  askRoom: boolean
  fetch: FetchOrder[]
  closeViews: number[]
  /** Views to be opened now, before the next store order, and handed to whoever asked; null: there is no state. */
  holds: {
    id: number
    view: number | null
    revision: Revision | null
    /** Absent: all shards are in the view. */
    shards: readonly PlacedPart[] | null
  }[]
  /** At most one is out; answered by `stored`. `sync`: and everything before it is on disk. */
  /** `proven`: no replica's rows are in doubt any more, and the next start need not look through them again. */
  store: { id: number; writes: Iterable<StoreWrite>; bytes: number; sync: boolean; proven: boolean } | null
  readLog: { group: GroupId; from: Index; to: Index; bytesMax: number }[]
  /** The log may drop segments that no group needs any more. */
  purgeLog: boolean
  /** `arrived`: when the request came into a turn; `times`: where it was since then. */
  replies: { id: RequestId; result: ClientResult; arrived: Millis; times: StageTimes }[]
  watch: { stream: StreamId; response: WatchResponse }[]
  /** Turn again no later than this, even without input. */
  wakeAt: Millis
  /** Turn again at once, after the sockets were read: there is more to do. */
  again: boolean
  notes: Note[]
  /** From now on these are the peers; null: as before. Carried out after `send`. */
  peers: {
    readonly peers: readonly PeerPlace[]
    readonly removed: readonly NodeId[]
  } | null
  /** End the process: the reason, in one sentence for the operator. */
  fatal: string | null
}

/** Where a peer is reached: as the log says, and where else by its own word, if it is at none of those. */
export interface PeerPlace {
  readonly node: NodeId
  readonly urls: readonly string[]
  readonly alsoAt: readonly string[]
}

/** A shard of which all rows up to a held view's revision are in the view, or where `index` is applied. */
export interface PlacedPart {
  readonly group: GroupId
  readonly range: KeyRange
  readonly index: Index
  readonly here: boolean
}

/** Every log line has these fields. A fact of the same name would replace them for a JSON parser. */
type NoLogFields = { readonly [name in 'level' | 'time' | 'msg']?: never }

/** Something an operator should know; the driver logs it. Never keys, values or secrets. */
export interface Note {
  readonly level: 'info' | 'warn' | 'error'
  readonly text: string
  readonly facts: Readonly<Record<string, string | number | boolean>> & NoLogFields
}

/** What another member's directory looked like when it was last welcomed. */
export interface PeerRecord {
  readonly node: NodeId
  readonly incarnation: Incarnation
  readonly boot: number
  readonly nonce: bigint
}

/** Sizes and times of one node; the defaults are in model's LIMITS. The simulator draws tiny ones. */
export interface NodeLimits {
  readonly appendBytesMax: number
  readonly inflightBytesMax: number
  readonly inflightAppendsMax: number
  readonly raftCacheBytesMax: number
  readonly uncommittedBytesMax: number
  /** From so many groups on their heartbeats are taken at one time and travel together. */
  readonly sharedBeatGroupsMin: number
  readonly pendingRequestsMax: number
  /** Leases of a shard before its leader refuses more; grants under way are not counted. */
  readonly leasesMax: number
  readonly applyBytesMax: number
  readonly overlayBytesMax: number
  readonly flushBytes: number
  readonly flushRows: number
  readonly flushAfterMs: Millis
  readonly recentEventsBytesMax: number
  readonly shardCachesBytesMax: number
  readonly catchUpEntries: number
  readonly catchUpBytes: number
  /** Infinity: no replica ever lags, not even after a snapshot, as in older releases. */
  readonly lagEntriesMax: number
  /** Infinity: a closed connection shortens no timeout, as in older releases. */
  readonly lostPeerWaitMs: Millis
  /** Infinity: watchers stay with all parts of a shard that was split, as in older releases. */
  readonly regroupAfterMs: Millis
  /** Infinity: a new hub of shards elsewhere reads all history since its idlest shard's promise, as in older releases. */
  readonly unwantedRevisionsMax: number
  readonly snapshotSilenceMs: Millis
  /** Applied entries after which the log's start is purged (etcd: --snapshot-count). */
  readonly snapshotEntries: number
  /** The same in bytes of the log, whichever comes first. */
  readonly snapshotBytes: number
  readonly keptLogBytesMax: number
  readonly snapshotChunkBytes: number
  readonly watchQueueBytesMax: number
  readonly watchBacklogBytesMax: number
  readonly largeReadBytes: number
  readonly scanningReadsMax: number
  readonly lineKeysMin: number
  readonly largeReadsMax: number
  readonly snapshotPageRowsMax: number
  readonly pageBytesMax: number
}

export interface NodeOptions {
  readonly cluster: ClusterId
  readonly self: NodeId
  readonly name: string
  readonly clientUrls: readonly string[]
  /** Where its peers reach this start of it, said to them beside what the log says; absent: nothing is said. */
  readonly peerUrls?: readonly string[]
  readonly serverVersion: string
  /** Where it stands; absent: it is in no zone. */
  readonly zone?: string
  /** What this node knows and says that it knows; absent: all of this release. */
  readonly level?: Level
  /** Seed of this start's own random streams. */
  readonly seed: number
  readonly electionTimeoutMs: Millis
  readonly heartbeatMs: Millis
  readonly progressNotifyMs: Millis
  readonly limits: NodeLimits
  readonly maintenance: MaintenanceOptions
  readonly checksum: Checksum
  /** A command that takes longer to be applied is told of; default: none is. */
  readonly slowApplyMs?: Millis
  /** Replicas are moved and leaders spread by themselves where shards are placed; absent: only by hand. */
  readonly balance?: BalanceOptions
  /** The same on all nodes of a cluster, for ever; default: LIMITS. The simulator draws tiny ones. */
  readonly longCommand?: LongCommandBound
}

/** When the balancer acts; times in milliseconds. */
export interface BalanceOptions {
  /** A member that is missing for so long is taken for dead. */
  readonly deadAfterMs: Millis
  /** A member is given something when it has been there for so long. */
  readonly steadyAfterMs: Millis
  /** Between two looks. */
  readonly everyMs: Millis
  /** Shards moving at a time, in the whole cluster. */
  readonly movesMax: number
  /** How long a leadership that an operator has placed by hand is left where it is. */
  readonly holdLeaderMs: Millis
  /** Leaderships handed over at a look. */
  readonly transfersMax: number
  /** A shard with more bytes is split; 0: none is; null: 256 MiB, where there are more members than replicas. */
  readonly splitBytes: number | null
  /** Neighbours with fewer bytes together are merged, when both have been quiet for `hotForMs`; 0: none are. */
  readonly mergeBytes: number
  /** How often the leader of a shard reports its load to the others, if they need it; Infinity: never. */
  readonly tellLoadsMs: Millis
  /** Requests between two such reports that make a shard busy: it may be split, and has a weight of 1... */
  readonly busyRequests: number
  /** ...and how long a shard must have had them. */
  readonly hotForMs: Millis
}

/** What the log remembered of one group. */
export interface RecoveredGroup {
  readonly group: GroupId
  readonly hardState: HardState
  readonly base: LogBase
  readonly termRuns: readonly { readonly first: Index; readonly term: Term }[]
  readonly lastIndex: Index
  /** Encoded configurations in the log, ascending. */
  readonly configs: readonly { readonly index: Index; readonly data: Uint8Array }[]
  /** In a shard's log: the entries that absorb another shard, ascending. */
  readonly merges?: readonly Entry[]
  readonly entries: readonly Entry[]
  /** What an entry of this log takes on disk. */
  readonly meanEntryBytes?: number
  readonly lastTime: Millis
  /** Damage that cannot be told from lost acknowledged entries: the group neither votes nor answers. */
  readonly corrupt: string | null
}

export interface NodeInitial {
  readonly now: Millis
  readonly identity: BootIdentity
  /** Whether the other members had made this incarnation durable before (see identity.ts). */
  readonly admitted: boolean
  /** What the directory is marked with; absent: it is not. */
  readonly level?: Level
  readonly peers: readonly PeerRecord[]
  readonly groups: readonly RecoveredGroup[]
  /** The log lost records that may have been all of a group's: one that it does not know may have voted here. */
  readonly groupsInDoubt?: boolean
  /** A release that left no proof wrote the state store last: rows may be missing without a trace. */
  readonly storeInDoubt?: boolean
  /** The cluster as --initial-cluster names it; used where the state store has nothing yet. */
  readonly bootstrap: Bootstrap
}

export interface Bootstrap {
  readonly nodes: readonly NodeRecord[]
  readonly metaConfig: GroupConfig
  readonly shards: readonly ShardDescriptor[]
  /** The map may have changed since this member began: shards that the store knows nothing of do not begin here. */
  readonly mapChanged?: boolean
  /** The cluster begins with the oracle, as one of several shards must; absent: with dense revisions. */
  readonly oracle?: boolean
  /**
   * Set for a node that joined a cluster: its replica id in every group. It has nothing before it gets a snapshot,
   * and its configurations are empty until then.
   */
  readonly joined: ReplicaId | null
  /** Shards are placed: here begin those that name this node, and what the store has of others. */
  readonly placed?: boolean
  /** Replicas that each shard should have; absent or 0: one on every member. */
  readonly replicas?: number
  /** What a release must know to open the directory of this member: it is marked with that first. */
  readonly level?: Level
}

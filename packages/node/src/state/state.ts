import type {
  BootIdentity,
  GroupConfig,
  GroupId,
  GroupMessage,
  IdMap,
  Index,
  KeyRange,
  Millis,
  NodeId,
  ReplicaId,
  Roster,
  Term,
} from '@kvorum/model'
import type { OperationCounts, Overlay } from '@kvorum/machine'
import type { Message, Raft } from '@kvorum/raft'
import type { Accounted, LeaderRevisions, ShardMap, SplitOperation } from '@kvorum/placement'
import type { Beats } from '../beats.js'
import type { AuthFences } from '../calls/authFences.js'
import type { Call, Calls } from '../calls/calls.js'
import type { Remotes } from '../calls/remotes.js'
import type { ProgressMarks } from '../calls/stages.js'
import type { EarlyMessage } from '../consensus/earlyMessages.js'
import type { MovingLeader } from '../consensus/moveLeader.js'
import type { Withheld } from '../consensus/withheld.js'
import type { Opening } from '../consensus/opening.js'
import type { GroupTimers } from '../consensus/timers.js'
import type { Duties } from '../duties.js'
import type { LeaseClock } from '../leases/leases.js'
import type { Admission, Peer } from '../members/identity.js'
import type { Levels } from '../members/levels.js'
import type { MembersKnown } from '../members/membershipDuty.js'
import type { RosterDuty } from '../members/roster.js'
import type { Persisting } from '../persisting.js'
import type { Hold } from '../reads/holds.js'
import type { CurrentReads } from '../reads/currentReads.js'
import type { OwnWrites } from '../reads/ownWrites.js'
import type { Reads } from '../reads/reads.js'
import type { RecentRevision } from '../reads/recentRevision.js'
import type { Standing } from '../reads/standing.js'
import type { Dormant } from '../replicas/dormant.js'
import type { Replicas } from '../replicas/replicaRecords.js'
import type { WaitingOffer } from '../replicas/installQueue.js'
import type { Installing } from '../replicas/snapshotInstall.js'
import type { SnapshotStream } from '../replicas/snapshotSend.js'
import type { Stamping } from '../revisions/leaderRevisions.js'
import type { NodeOracle } from '../revisions/oracle.js'
import type { Balancing } from '../shards/balanceView.js'
import type { Demand } from '../shards/demand.js'
import type { ShardLoads } from '../shards/shardLoads.js'
import type { UnderWay } from '../shards/shardOperations.js'
import type { BulkWrites } from '../store/bulkWrites.js'
import type { ClearingPass } from '../store/clearRows.js'
import type { DiskRoom } from '../store/diskRoom.js'
import type { Flushing } from '../store/flush.js'
import type { LogBytes } from '../store/logBytes.js'
import type { Repairs } from '../store/repairs.js'
import type { Task } from '../store/tasks.js'
import type { Fencing } from '../transactions/fencing.js'
import type { LockWait } from '../transactions/lockOrder.js'
import type { Orphans } from '../transactions/orphanState.js'
import type { TransactionDuty } from '../transactions/state.js'
import type { AlarmDuty } from '../upkeep/alarms.js'
import type { Recounts } from '../upkeep/recount.js'
import type { CompactionDuty } from '../upkeep/autoCompaction.js'
import type { Compacting, CompactionPass } from '../upkeep/compaction.js'
import type { Slowness } from '../upkeep/slowness.js'
import type { StoreReads } from '../reads/storeReads.js'
import type { Hub } from '../watch/hub.js'
import type { RecentWrites } from '../watch/recentWrites.js'
import type { Applying } from './applying.js'
import type { Lag } from './lag.js'
import type { Checking } from './checking.js'
import type { GroupMachine } from './groupMachine.js'
import type { Seen } from './headers.js'
import type { NodeOptions, Note, Orders, Parcel, PeerRecord, RecoveredGroup } from './types.js'
import type { MergeDuty } from '../shards/merging.js'
import type { PooledAsks } from '../revisions/pooledAsks.js'

/**
 * Everything one node knows, in plain records. Only `turn` and what it calls change it. Each folder of src has its part of
 * it, and of every group, in the order in which the folders stand on each other.
 */
export interface NodeState {
  readonly options: NodeOptions
  readonly identity: BootIdentity
  readonly groups: Map<GroupId, Group>
  readonly seen: Seen
  accounted: Accounted
  /** Fetches, views, read rounds and the like, each unique in this node's life. */
  nextId: number
  draining: boolean
  readonly counters: Counters

  // calls
  readonly calls: Calls
  /** How requests are routed; see routing.ts. */
  shards: ShardMap
  /** Splits that this node knows of, and the meta group's map does not. */
  splits: readonly SplitOperation[]
  /** Shards that are placed elsewhere, as far as somebody asked for them. */
  readonly remotes: Remotes
  readonly authFences: AuthFences
  /** No further command of its own is proposed to the meta group before this time. */
  metaCommandUntil: Millis

  // consensus
  readonly timers: GroupTimers
  /** Votes that were asked for groups which are not here, oldest group first. */
  readonly early: Map<GroupId, readonly EarlyMessage[]>
  /** Configurations that groups began with here, by their bytes. */
  readonly configs: Map<string, GroupConfig>
  /** Leaderships under way to a member of somebody's choice. */
  moving: readonly MovingLeader[]

  // store
  readonly overlay: Overlay
  readonly flushing: Flushing
  readonly bulkWrites: BulkWrites
  /** Rows may be missing in the state store without a trace: what it loads is looked through first. */
  readonly storeInDoubt: boolean
  readonly diskRoom: DiskRoom
  readonly tasks: IdMap<Task>
  readonly sharedClearing: ClearingPass

  // watch
  readonly hub: Hub

  // transactions
  readonly transactions: TransactionDuty

  // revisions
  readonly asks: PooledAsks

  // reads
  /** Who waits until all shards stand at one revision here; see standing.ts. */
  standings: Standing[]
  readonly ownWrites: OwnWrites
  readonly storeReads: StoreReads
  /** Views of the whole state that were asked for and wait until the store holds one. */
  holds: readonly Hold[]
  /** Hashes of the store being computed. */
  hashes: number
  /** Of all shards of this node, over all their lives in it. */
  readonly operations: OperationCounts

  /** Of reads that may be so old, where there are several shards. */
  readonly recent: RecentRevision
  readonly currentReads: CurrentReads

  // shards
  /** At the meta group's leader: operations on shards, by the group they make. */
  readonly operating: Map<GroupId, UnderWay>
  /** At the leader of the left shard of a merge. */
  merging: MergeDuty | null
  readonly balancing: Balancing
  readonly loads: ShardLoads

  // requests
  /** Wait for a replica of their shard. */
  unplaced: Call[]

  // members
  readonly admission: Admission
  readonly levels: Levels
  readonly peers: Map<NodeId, Peer>
  /** What is durable here of everybody who ever said hello. */
  readonly peerRecords: Map<NodeId, PeerRecord>
  /** Who is a member, as far as this node knows. */
  roster: Roster
  readonly rosterDuty: RosterDuty

  // upkeep
  readonly alarms: AlarmDuty
  readonly compactions: CompactionDuty
  readonly recounts: Recounts
  readonly compactionPass: CompactionPass
  readonly slowness: Slowness

  // replicas
  readonly replicas: Replicas
  readonly dormant: Dormant
  /** Snapshots being sent, by stream number. */
  readonly streams: Map<number, SnapshotStream>

  // apply
  slowApplyNotedAt: Millis

  // the turn
  lastTurnAt: Millis
  /** After a stall: no timer fires before this, so that what waits in the sockets is read first. */
  graceUntil: Millis
  /** Groups that have more to do in the next turn. */
  readonly unsettled: Set<Group>
  readonly persisting: Persisting
  readonly beats: Beats
  readonly duties: Duties
}

/** Monotonic counts for metrics; names become `kvorum_<name>_total`. */
export interface Counters {
  turns: number
  /** Groups gone through in turns, each time counted. */
  groupsSettled: number
  entriesApplied: number
  proposals: number
  reads: number
  readRounds: number
  forwarded: number
  persists: number
  flushes: number
  /** New leaders of the meta group, which clients see as the cluster's leader. */
  leaderChanges: number
  /** New leaders of any group. */
  groupLeaderChanges: number
  snapshotsSent: number
  snapshotsInstalled: number
  leasesExpired: number
  watchEvents: number
  stalls: number
  slowApplies: number
}

/** One Raft group on this node. */
export interface Group {
  readonly id: GroupId
  /** This node's replica. */
  readonly replica: ReplicaId
  /** Null for the meta group, which has no keys. */
  range: KeyRange | null
  /** Its rows could not be loaded, so it is unknown which keys they are of: see replicas/claims.ts. */
  rangeLost: boolean
  /** It is wanted elsewhere and hears no leader, so other nodes answer for it: see replicas/dropped.ts. */
  isDropped: boolean
  /** It had no duties at its last visit, and has not been settled since. Of many such groups, the duties visit only a share. */
  isResting: boolean
  /** What the log remembered; raft is made of it once the state machine has been loaded. */
  recovered: RecoveredGroup | null
  raft: Raft | null
  machine: GroupMachine
  readonly applying: Applying
  /** Why this replica neither reads nor applies: its data cannot be trusted. */
  quarantined: string | null
  /** The last role change that was acted upon. */
  ledTerm: Term
  /** When that leadership began. */
  ledSince: Millis
  /** A replica that goes keeps the leadership until then; see makeWay. */
  makesWayAt: Millis
  knownLeader: ReplicaId
  /** The term of the latest election that a leader asked for, to hand the group over. */
  handoverTerm: Term

  // calls
  /** To be proposed at the end of this turn. */
  proposing: Call[]
  /** Proposed at this node and not applied yet. */
  readonly proposals: IdMap<{ readonly term: Term; readonly call: Call }>
  readonly marks: ProgressMarks
  /** Wait for a leader they can go to. */
  waiting: Call[]
  /** Commands of the node's own that are under way, one of each kind. */
  readonly own: {
    guard: Call | null
    reclaim: Call | null
    compact: Call | null
    endDense: Call | null
    nextLevel: Call | null
    ceiling: Call | null
  }

  // consensus
  /** Which node spoke for a replica that the configuration in force here does not name. */
  readonly heard: Map<ReplicaId, NodeId>
  /** The first election of this start; null: it is over. */
  opening: Opening | null
  readonly withheld: Withheld

  // store
  /** Applied index covered by a store write that is on disk; the log may be purged up to it. */
  durableApplied: Index
  readonly logBytes: LogBytes
  readonly repairs: Repairs

  // watch
  /** Of other nodes that follow this shard; see follows.ts. */
  follows: Call[]
  recentWrites: RecentWrites | null

  // transactions
  /** Prepares that wait for locks, or for this leader to be ready. */
  lockWaits: LockWait[]
  orphans: Orphans
  /** Until then it prepares no new transactions, because a merge waits for those that it has. */
  refusesPreparesUntil: Millis
  readonly fencing: Fencing

  // leases
  readonly leases: LeaseClock | null

  // revisions
  /** Of a shard in oracle mode, while this node leads it. */
  revisions: LeaderRevisions | null
  readonly stamping: Stamping
  /** Of the meta group, while this node leads it. */
  oracle: NodeOracle | null

  // reads
  readonly reads: Reads

  // shards
  /** Of a shard, while this node leads it. */
  demand: Demand

  // members
  readonly members: MembersKnown

  // upkeep
  readonly compacting: Compacting
  readonly checking: Checking

  // replicas
  installing: Installing | null
  waitingOffer: WaitingOffer | null
  /** Null: it keeps up with its leader. */
  lag: Lag | null
  /** The `range` that an install has cleared, while no row has been written since: the next attempt need not clear it again. */
  cleared: KeyRange | null
  /** Also without a state: since this node started, a snapshot was begun or a split has written some. */
  mayHaveRows: boolean
  /** A split has made it, and the store has not synced that yet. Its log takes no entries meanwhile. */
  splitUnsynced: boolean
  /** A shard that was split from it may not be on a majority yet: see replicas/rightHalves.ts. */
  awaitsRightHalf: boolean
}

/** One turn in progress. */
export interface Turn {
  readonly state: NodeState
  readonly now: Millis
  readonly wall: Millis
  readonly out: Orders
  /** Groups that were stepped and may have something to say. */
  touched: Set<Group>
  /** Calls of the node's own, to be routed at the end of what is being done; those with a group go to that one. */
  readonly routing: Call[]
  readonly outbox: Map<NodeId, Parcel[]>
  /** Heartbeats and answers to them, where there are many groups. */
  readonly beats: Map<NodeId, GroupMessage<Message>[]>
  /** How much more this turn may apply, over all groups; see apply.ts. */
  applyBytesLeft: number
  /** See `TurnInput`. */
  readonly isBehind: boolean
}

export function note(turn: Turn, level: Note['level'], text: string, facts: Note['facts'] = {}): void {
  turn.out.notes.push({ level, text, facts })
}

/** Queues a message; all messages to one node leave together at the end of the turn. */
export function sendTo(turn: Turn, node: NodeId, parcel: Parcel): void {
  const parcels = turn.outbox.get(node)
  if (parcels === undefined) turn.outbox.set(node, [parcel])
  else parcels.push(parcel)
}

/** The duties have something to do that should not wait for the next heartbeat. */
export function hurryDuties(turn: Turn): void {
  turn.state.duties.due = turn.now
  turn.out.again = true
}

/** The first fatal reason wins; nothing after it matters. */
export function fatal(turn: Turn, reason: string): void {
  turn.out.fatal ??= reason
}

export const takeId = (state: NodeState): number => state.nextId++

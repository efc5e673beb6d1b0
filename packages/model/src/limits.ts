/**
 * Every bound in one place: what may be queued, cached or sent, and what breaks without it. Values that an
 * operator can change are the defaults of flags. Relations between bounds are asserted at the end.
 */
import { assert } from './assert.js'

const KiB = 1024
const MiB = 1024 * KiB

export const LIMITS = {
  /** Largest client request after decoding (etcd: --max-request-bytes). Larger ones stall everybody behind them. */
  requestBytesMax: 1.5 * MiB,
  /** What the transport accepts beyond that, so that the refusal can be a proper answer. */
  requestOverheadBytes: 512 * KiB,
  /** Operations, or compares, in one transaction (etcd: --max-txn-ops). */
  txnOpsMax: 128,
  /** Nesting of transactions; etcd has no bound and pays with its stack. */
  txnDepthMax: 16,
  /** One answer. A client that asks for more gets a refusal that says to page. */
  responseBytesMax: 512 * MiB,
  /** One piece of a streamed answer. */
  streamPageBytes: 256 * KiB,
  /**
   * A range in key order that is larger than this is read, encoded and sent in pages of this size, with turns between
   * them; as one piece of work it would keep the node from its heartbeats. Small pairs cost time by their number.
   */
  answerPageBytes: 2 * MiB,
  answerPagePairs: 1_024,
  /**
   * A page ends with the first shard that has keys, so only this many shards are asked for it at first. If every page asked all
   * that follow, reading a range would take the square of its shards.
   */
  pageShardsMax: 8,
  /** Pages of such answers that are read at a time, whoever asked: who asks for one key waits behind no more. */
  answerPagesAtOnceMax: 4,
  /**
   * Pages that all such answers keep until their clients take them. What does not fit is only measured, and read again
   * when its turn to be sent has come.
   */
  answerBytesKeptMax: 256 * MiB,
  /** Milliseconds after which a client that takes nothing has no pages kept for it where others need the room. */
  answerIdleMs: 5_000,
  /** Requests and reads of these sizes or more wait their turn in a burst. Smaller ones pass them. */
  largeRequestBytes: 8 * KiB,
  largeReadBytes: 64 * KiB,
  /** Reads that scan the state store at a time, and large ones among them. With thousands, all would time out together. */
  scanningReadsMax: 64,
  largeReadsMax: 16,
  /** Rows of large reads that one turn decodes before it defers further ones. */
  turnLargeReadBytesMax: 2 * MiB,
  /** So much, read in one turn or queued for one member, is a crowd. Further replies could overflow that queue and be lost. */
  crowdedBytes: 16 * MiB,
  /** Large responses to reads that are not sent yet: of all clients, and of one connection. A burst would take gigabytes. */
  responsesBytesMax: 64 * MiB,
  connectionResponsesBytesMax: 64 * MiB,
  /** Results that are kept for queued reads. The others are read again when their turn comes. */
  keptResultsBytesMax: 64 * MiB,
  /** Later pages of large ranges that are kept for other clients of the same burst. */
  sharedPagesBytesMax: 64 * MiB,
  /** How long a large read or request is queued at most, if its client has no earlier deadline. */
  burstWaitMs: 60_000,
  /** Large requests that are being received or carried out. Every small write queues behind them. */
  uploadsBytesMax: 16 * MiB,
  /** What has arrived of those that wait. */
  waitingUploadsBytesMax: 256 * MiB,
  /** After this long, a large message no longer holds up those of other clients. */
  slowResponseMs: 1_000,
  slowUploadMs: 3_000,
  /** The largest message that clients of gRPC can be told to take, and the largest that etcd sends. */
  messageBytesMax: 2 ** 31 - 1,
  /** Seconds. etcd's bound, about 285 years. */
  leaseTtlMax: 9_000_000_000,
  /** Exactly-once sessions of one shard; their replies are kept in memory. */
  sessionsMax: 10_000,
  /** Writes of one session whose answers its client has not acknowledged, and the largest answer that is kept. */
  sessionRepliesMax: 256,
  sessionReplyBytesMax: 64 * KiB,
  /** All kept answers of one shard. */
  sessionBytesMax: 32 * MiB,
  /** Leases of a cluster, each of which every member keeps in memory, its leader twice. */
  leasesMax: 200_000,
  /** Expired leases that are being revoked at a time: clients' writes queue behind them. */
  leaseExpiriesMax: 256,
  /**
   * An expired lease with keys in other shards waits while so many take part in the ends of leases. With thousands at once, each
   * would be given up before all shards have voted, and be tried again.
   */
  expiryPartsMax: 64,

  /** Users, roles, and permissions of one role; all of them are one record of the meta group. */
  authUsersMax: 10_000,
  authRolesMax: 10_000,
  authPermissionsPerRoleMax: 1_000,
  /** Bytes of the name of a user or a role. */
  authNameBytesMax: 1024,
  /** Tokens that are good at a time; the oldest goes for a new one. */
  authTokensMax: 4_096,
  /** With this many, logins of one user share tokens. Otherwise a large fleet would keep pushing out its own. */
  authTokensUnshared: 256,
  /** Passwords hashed at a time, and those that wait: each takes a thread and 32 MiB for a tenth of a second. */
  passwordHashesMax: 2,
  passwordQueueMax: 64,
  /** Logins that wait for their turn, about 10,000, and for how long. Anybody can send them. */
  waitingLoginsBytesMax: 10 * MiB,
  loginWaitMs: 30_000,
  /** Names and addresses that gave wrong passwords and are remembered; the oldest goes for a new one. */
  loginFailuresMax: 4_096,
  /** Requests under way, and open watches, that one user may have at one member by default. */
  requestsPerUserMax: 10_000,
  watchersPerUserMax: 100_000,
  /** Grants of leases among those requests: each is an entry of the log, and what it makes stays. */
  grantsPerUserMax: 1_000,
  /** JSON Web Tokens whose signature need not be checked again. */
  verifiedTokensMax: 4_096,
  /** Audit records that wait for the disk; more are counted and lost. */
  auditQueueMax: 10_000,

  /** One append message between replicas. */
  appendBytesMax: 1 * MiB,
  /** Appended but unacknowledged bytes and messages per follower. */
  inflightBytesMax: 16 * MiB,
  inflightAppendsMax: 256,
  /** Recent log entries a group keeps in memory for its followers. */
  raftCacheBytesMax: 4 * MiB,
  /** From so many groups on, a node's heartbeats of all of them are taken at one time and travel in one message... */
  sharedBeatGroupsMin: 16,
  /** ...of so many at most. */
  heartbeatsPerMessageMax: 4_096,
  /** Configurations of groups that are kept once for all groups that have the same. */
  sharedConfigsMax: 256,
  /** Elections that one turn begins without having been waited for: after a start all groups want one. */
  electionsPerTurnMax: 64,
  /**
   * The least time that a member gets to reconnect before it loses its leaderships and its transactions. The first attempt to
   * reconnect begins within 50 ms; with less, every reset of its connections would cause an election.
   */
  lostPeerWaitMs: 150,
  /** Proposed but uncommitted bytes of one group before proposals are refused. */
  uncommittedBytesMax: 64 * MiB,
  /** Spans of traces that the collector has not got yet; further ones are lost. A slow collector would fill the memory. */
  spansWaitingMax: 16_384,
  /** Requests of clients waiting in one node. */
  pendingRequestsMax: 20_000,
  /**
   * A member is overloaded when requests fail, answers take this long, and this many wait. Without it the queue would stay
   * full, and answers would come after their clients have given up.
   */
  overloadDelayMs: 1_000,
  overloadPendingMin: 512,
  /** Steps of a group's log, by which waiting proposals learn since when they are committed; else they grow while
   * applying waits for the store. */
  stageMarksMax: 1_024,
  /** Calls of lock and election services that wait for their turn; each holds a watch. */
  waitingCallsMax: 10_000,
  /** Reads that share one walk over a range. Each looks at every page, all in one turn. */
  sharedWalkReadsMax: 256,
  /** What they may return together. */
  sharedWalkPairsMax: 2_048,
  /** A range is indexed as a line if it has at least so many keys, and they fit. It may then grow to twice these bytes. */
  lineKeysMin: 16,
  lineBytesMax: 8 * MiB,
  /** All lines of a node. */
  linesMax: 64,
  linesBytesMax: 24 * MiB,
  /** Requests, messages and completions of one turn, and bytes of committed entries that it applies; the next takes
   * the rest. Small writes and their answers count as a quarter. A turn is to end well before 20 ms. */
  turnInputsMax: 128,
  turnApplyBytesMax: 192 * KiB,
  /** Long turns, and pauses of the garbage collector, until it is known which fell into which. */
  longTurnsMax: 256,
  /** Committed entries handed to the state machine at a time. */
  applyBytesMax: 64 * KiB,
  /** Rows and bytes of one page of a state store scan; a step of a long command works on one page. */
  pageRowsMax: 128,
  pageBytesMax: 256 * KiB,
  /** Rows of a page, if most of them are only skipped. More would make a turn long. */
  skippedRowsMax: 1_024,
  /** Items that one step sorts. A long list in one piece would keep the node from its heartbeats. */
  sortStepItems: 2_048,
  /**
   * A command that writes more rows or bytes than this is long: it leaves memory before it is complete, and nobody
   * sees any of it before a second entry of the log publishes it. Part of the replicated behaviour: the same on all
   * replicas.
   */
  longCommandRows: 2_048,
  longCommandBytes: 4 * MiB,
  /** Writes kept in memory in front of the state store; beyond it applying waits for the disk. Bulk work waits at half. */
  overlayBytesMax: 16 * MiB,
  /** Current versions that are kept in memory, so that the next write or read of them needs no fetch. */
  rowCacheBytes: 48 * MiB,
  /** Recently scanned ranges that the state store keeps in memory. Without a bound, one export would load all keys. */
  scanCacheBytes: 32 * MiB,
  /** Pages of the history that the state store keeps for other readers. One that is further behind reads for itself. */
  sharedPagesMax: 32,
  /** A count bypasses that cache after so many keys, so that it does not evict everything else. */
  cachedCountKeysMax: 65_536,
  /** A background batch of the state store is written when this much has gathered, or after `flushAfterMs`. */
  flushBytes: 4 * MiB,
  /** The same for many small rows: a scan has to bring those in order that are not in the store yet, within its turn. */
  flushRows: 10_000,
  flushAfterMs: 200,
  /** Recent events kept for watchers that are nearly up to date, per shard. */
  recentEventsBytesMax: 4 * MiB,
  /** Those of all shards of a node together, and the same again for log entries. A thousand shards could otherwise take 8 GiB. */
  shardCachesBytesMax: 32 * MiB,

  /** Writes that one question to the oracle asks revisions for; the others are in the next one. */
  revisionsPerAskMax: 4_096,
  /** Revisions that one write of the meta group's log lets the oracle hand out; as many may be left out after it. */
  oracleWindow: 10_000,

  /** Milliseconds after which a shard that is followed says how far it is, also where nothing has happened. */
  followMs: 1_000,
  /** Milliseconds that a page of another node's history may take: it holds a whole revision, however many keys that has. */
  historyMsMax: 120_000,
  /** Questions of other nodes that wait for one shard; each node has two under way at most. */
  followsPerShardMax: 1_024,
  /** Recent revisions that a followed shard remembers as its own. A follower that is further behind asks all its shards. */
  followedWritesMax: 256,
  /** Shards of a transaction that is remembered there. Each would keep and send the whole list, so a wider one leaves a gap. */
  followedShardsMax: 16,
  /** Runs of consecutive revisions that a node remembers having applied; the same for transactions that it has applied in part. */
  accountedMax: 256,

  /** Shards of a cluster, and operations on shards that are under way. */
  shardsMax: 4_096,
  shardOperationsMax: 64,
  /** Shards that a cluster comes to have by itself, and splits that it begins by itself and that are under way. */
  automaticShardsMax: 1_024,
  automaticSplitsMax: 2,
  /** Shards whose leaders are asked for at a time, for a list of them. */
  leadersAskedMax: 2_048,
  /** Keys of requests that are kept of one shard until it is told where its requests lie. */
  sampledKeysMax: 256,
  /** How long a shard that seems quiet since it moved keeps its weight. Without an end, a load that stopped just then would count for ever. */
  movedWeightMs: 86_400_000,
  /** Bytes of a key that a shard may be split at by itself: longer ones are cut off. */
  middleKeyBytesMax: 1_024,
  /** Votes asked for groups that are not here yet: of one group, and groups. */
  earlyVotesMax: 16,
  earlyGroupsMax: 64,
  /** Transactions over several shards that one node coordinates at a time. */
  transactionsMax: 1_024,
  /** Leases that the leaders on a node remember as borrowed, and those that they are borrowing at a time. */
  borrowedLeasesMax: 65_536,
  leaseRequestsMax: 128,
  /** Those that wait there for one hot key, and for shards that are down. More would crowd out the node's other requests. */
  transactionsWaitingMax: 1_024,
  /** What one shard has prepared: all of it is one row, written with every prepare and end. */
  preparedMax: 1_024,
  preparedBytesMax: 8 * MiB,

  /** Replicas of shards that one node may hold: each costs memory, timers and a share of every heartbeat. */
  shardsPerNodeMax: 2_048,
  /** Replicas of one shard: each is one more copy that its leader feeds. */
  replicasPerShardMax: 7,
  /** Alarms that may be up at once; each is a line of the meta group's state. */
  alarmsMax: 256,
  /** Hashes of the whole store that one node computes at a time; each holds a view of the store open. */
  hashesMax: 4,
  /** Milliseconds that another member's hash is waited for: it reads everything it has. */
  hashMsMax: 600_000,
  /** Milliseconds that a physical compaction is waited for, unless its client gives up earlier. */
  compactionMsMax: 3_600_000,
  /** The same for a check at the start, which keeps clients waiting: at first, and twice as long each time it passes. */
  startHashMs: 5_000,
  /** Milliseconds that a snapshot file waits for all shards here to be where they have to be. */
  standMsMax: 30_000,
  /** Revisions that are remembered with their times for automatic compaction; for longer times they lie further apart. */
  compactionNotesMax: 20_000,

  /** Lines of a server's own log that wait for whoever reads them; beyond it they are counted and dropped. */
  logLinesBytesMax: 1 * MiB,

  /** Bytes of one write-ahead log segment. */
  segmentBytes: 64 * MiB,
  /** Names looked at to tell whether a directory without data of ours is empty; one with more is not. */
  foundEntriesMax: 10_000,
  /** One record of an etcd's log: no request is larger, and a damaged length must not ask for more memory. */
  etcdRecordBytesMax: 256 * MiB,
  /** Kept free on disk so that votes, hard states and purging still fit when it is full. */
  reserveBytes: 8 * MiB,
  /** Of the reserve, what may go to writes of clients that lie in the log before something that cannot wait. */
  fullDiskClientBytes: 2 * MiB,
  /** Applied entries kept behind the newest purgeable index, so that a follower that is a little late needs no snapshot. */
  catchUpEntries: 5_000,
  /** And no more bytes of them than this, however large the entries are. */
  catchUpBytes: 64 * MiB,
  /** A follower with more entries to apply, about a second's work, leaves reads to the leader. Otherwise they could time out. */
  lagEntriesMax: 20_000,
  /** So many times as much is kept for a follower that is receiving a snapshot: without the entries since, it would need the next one. */
  heldLogFactor: 16,
  /** Entries of elections that stay at the end of a shard's log. Without a limit, the log of an idle shard would grow with each. */
  heldElectionsMax: 64,
  /** Snapshots of shards that a node installs at a time. */
  installsMax: 4,
  /** Purgeable bytes that are worth a sync of the state store to be rid of. */
  snapshotBytes: 64 * MiB,
  /** Of applied entries, in the logs of all replicas of a node together. A start reads them all. */
  keptLogBytesMax: 256 * MiB,

  /** A frame between nodes. */
  frameBytesMax: 64 * MiB,
  /** Bytes queued to one peer; beyond it raft messages are dropped (raft repeats them) and requests refused. */
  peerQueueBytesMax: 64 * MiB,
  /** A larger answer of another node's travels in pieces of this size... */
  wholeReplyBytesMax: 16 * MiB,
  replyPieceBytes: 1 * MiB,
  /** ...and of all that leave for one peer in pieces no more than this waits, beside one of any size. */
  largeRepliesBytesMax: 512 * MiB,
  /** Peer URLs that a node says of itself, and characters of each: they are dialled besides those of the log. */
  peerUrlsSaidMax: 8,
  peerUrlCharactersMax: 512,
  /** Members to whom one says that it passes messages on; those beyond are reached directly or not at all. */
  peersReachedMax: 1_024,
  /** What members ask each other about themselves, and the answers; larger ones would hold up heartbeats. */
  tellingCharactersMax: 256 * KiB,
  /** One chunk of a snapshot, and chunks the receiver allows in flight. */
  snapshotChunkBytes: 1 * MiB,
  snapshotCreditChunks: 4,
  /** Rows of one page where a shard is sent or deleted. On a busy node every page waits for its turn. */
  snapshotPageRowsMax: 512,
  /** A follower that gets no chunk for this long gives the snapshot up, and raft asks again. */
  snapshotSilenceMs: 10_000,
  /** A replica whose rows are found damaged more often than this within the time is not filled again: its disk is broken... */
  repairsMax: 3,
  repairsWithinMs: 24 * 60 * 60 * 1000,
  /** ...and one that nobody fills for so long says so. */
  unfilledMs: 30_000,
  /** Snapshot files of clients at a time: each takes the room of the data on disk until it has been fetched. */
  snapshotsMax: 2,
  /** A leader keeps compacted rows for so long after another member last read them. Without a limit, a member that died would keep them forever. */
  keptHistoryMs: 20_000,

  /** Watch responses waiting for one slow client before its watches pause... */
  watchQueueBytesMax: 16 * MiB,
  /** ...and for all clients of a node. A hundred that stall together would otherwise take gigabytes. */
  watchBacklogBytesMax: 64 * MiB,
  /** Watchers on one stream. */
  watchersPerStreamMax: 10_000,
  /** Watchers of the same shards that catch up each by itself. If there are more, they share what is read... */
  loneCatchUpsMax: 8,
  /** ...and once a page has given this many responses, the remaining watchers wait, so that the turn ends. */
  catchUpResponsesMax: 5_000,
  /** The same in events: one response may have thousands. */
  catchUpEventsMax: 50_000,
  /** After a split, watchers move on to the shards that they watch. With less, they would move again for each split of a series. */
  regroupAfterMs: 1_000,
  /** Revisions that are read from shards elsewhere although no watcher wants them. Each one delays a new watcher's first event. */
  unwantedRevisionsMax: 0,
  /** Long polls and event streams of /kv at one node, and the text that waits for all their clients: each may be slow. */
  httpListenersMax: 10_000,
  httpEventBytesMax: 128 * MiB,
  /** Keys and values in one answer of /kv to a transaction, which is one text. */
  httpJsonBytesMax: 64 * MiB,
  /** Bytes of a key in the cursor of a list, which has to fit in a URL. A longer key costs one more read per page. */
  httpCursorKeyBytesMax: 2 * KiB,

  /** Instances of a service that are looked at, and services in a list: an answer is one text. */
  serviceInstancesMax: 1_000,
  servicesMax: 10_000,
  /** Bytes of an instance that is registered over HTTP or has a check, and its tags. */
  serviceBytesMax: 16 * KiB,
  serviceTagsMax: 32,
  /** Levels of lists and objects in an instance's metadata: a few thousand overflow the stack of JSON.stringify. */
  serviceDepthMax: 1_000,
  /** Instances that are checked, and checks under way: each is a connection. */
  serviceChecksMax: 10_000,
  serviceChecksAtOnceMax: 64,
  /** Questions of DNS that are being answered; over UDP those beyond it are dropped, and over TCP they wait unread. */
  dnsQuestionsMax: 512,
  dnsConnectionsMax: 128,
  /** Names whose answers are kept for a second: a client may make up as many as it likes. */
  dnsNamesKeptMax: 1_000,

  /** TLS handshakes under way on a client listener and on a peer listener; beyond it the oldest is given up. */
  handshakesMax: 1_024,
  peerHandshakesMax: 256,
  /** Rejected peer connections that are remembered, so that they are not logged again at once. Any host can add some. */
  strangerProblemsMax: 1_024,
  /** Client connections of one node, and calls open on one of them. */
  connectionsMax: 20_000,
  /** Of those, from one remote address: no single machine takes all places. */
  connectionsPerHostMax: 10_000,
  streamsPerConnectionMax: 10_000,
  /** Of one connection, between the connection thread and the main thread, each way: a fast sender would fill the memory. */
  threadWindowBytes: 128 * 1024,
  /** Requests of one keep-alive stream under way at a time; beyond it the stream is not read. */
  streamRequestsMax: 128,
  /** Leases that one call renews. Each is a request to the node, but the call is admitted as one. */
  renewalsPerCallMax: 128,
  /** Answers to calls that came in one stream, while the client does not read them; those beyond it are lost. */
  pipedAnswersBytesMax: 256 * MiB,
  /** From so many of them on, no more calls are read from the stream. */
  pipedAnswersBytesUnread: 4 * MiB,
  /** Of those, what is handed to the transport at a time, and what one message has: a small answer waits behind no more. */
  pipedBytesSent: 256 * KiB,
  pipedMessageBytes: 64 * KiB,
} as const

assert(LIMITS.appendBytesMax <= LIMITS.inflightBytesMax, () => 'one append must fit the window')
assert(
  LIMITS.requestBytesMax + LIMITS.requestOverheadBytes < LIMITS.frameBytesMax,
  () => 'a forwarded request must fit a frame',
)
assert(LIMITS.wholeReplyBytesMax < LIMITS.frameBytesMax, () => 'an answer in one piece must fit a frame')
assert(LIMITS.inflightBytesMax <= LIMITS.peerQueueBytesMax, () => 'a full window must fit the queue')
assert(LIMITS.pageBytesMax < LIMITS.overlayBytesMax, () => 'a step must fit the overlay')
assert(LIMITS.longCommandBytes > 2 * LIMITS.requestBytesMax, () => 'a put that replaces its like is not long')
assert(
  2 * LIMITS.longCommandBytes < LIMITS.overlayBytesMax,
  () => 'a command that is not long fits the overlay',
)
assert(LIMITS.txnDepthMax < 64, () => 'the decoder must accept what the edge accepts')

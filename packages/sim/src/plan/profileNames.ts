/** A profile makes one kind of bug likely within a short run. `npm run sim -- --profiles` prints this table. */
export const PROFILE_PURPOSES = {
  swarm: 'A random mix of faults and workloads. This is the default.',
  calm: 'The workloads of swarm, without faults.',
  elections: 'Partitions, crashes and pauses, with short election timeouts.',
  powerLoss: 'Power cuts that lose part of what was not synced.',
  fullDisks: 'Disks fill up, one at a time or together.',
  partitions: 'Frequent partitions and pauses.',
  delays: 'Slow connections break while many appends are in flight.',
  bitRot: 'Damages the log.',
  rowRot: 'Damages rows of the state store.',
  members: 'Members join and leave during partitions and crashes.',
  beats: 'All groups of a member share their heartbeats, as they do with a thousand shards.',
  shards: 'Several shards and splits, during network faults, crashes and pauses.',
  moves: 'More members than replicas, and shards that move between them.',
  deposed: 'Leaders do not notice that they have been replaced.',
  upgrades: 'Members are upgraded one by one, and some are rolled back.',
  upkeep: 'Automatic compaction and data checks, during partitions and crashes.',
  links: 'Cuts one link at a time, and limits how long clients may go without an answer.',
  blackouts: 'Kills all members at once, with the same kind of limit as links.',
  failovers: 'Kills one leader at a time, and limits how long its groups may go without one.',
  sessions: 'Exactly-once writes across shards.',
  shardDisks:
    "Damages one member's log and rows during splits and moves, and replaces the member if its log is beyond repair. Spares the last log batch, where damage looks like a torn write.",
  shardClocks: 'Clocks drift, jump and freeze during splits and moves, and links fail in one direction.',
  shardUpgrades: 'Runs the current code at level 3, 5 or its own, then upgrades it to the next release.',
  stalls: 'Pauses members for longer than an election timeout.',
  overload: 'Far more requests than the slow disks can take.',
  merges: 'Splits and merges shards all the time, so that keys leave a shard and come back.',
  pairs: 'Removes one of two members during a split.',
  pairMerges: 'Like pairs, and also merges the shards.',
  resends: 'Drops responses to session writes, and tries to merge their shards before the retry.',
  expiries: 'Expires more leases than one batch can revoke, with their keys in other shards.',
  slowStores: 'Splits, merges and moves shards while a restarted member is still scanning its store.',
  slowSnapshots: 'Filling a snapshot chunk would take the leader longer than its follower waits.',
  shortLogs: 'Makes the shared size budget purge the logs.',
  catchUps: "A member leads the meta group during a split, while it still waits for the shard's snapshot.",
  faultless:
    'No faults, so no request may fail during splits, merges, moves and leader handovers. If every member has every shard, none may need a snapshot.',
  busy: 'Slows each turn to milliseconds, so that inputs are batched as they are under load.',
  handovers: 'Adds constant leader handovers to another profile.',
  fewReplicas: 'Faults in shards with one or two replicas.',
  shardUsers: 'Changes permissions during splits, merges and moves.',
  shardQuota: 'Exhausts the quota during splits, merges and moves.',
  crowds: 'Up to 200 watchers, so that those of a failed member catch up together.',
  hotShards:
    'Sends all requests to a few keys, so that the balancer splits and spreads their shards during faults.',
  laggards:
    'Stalls single links, so that a member is behind in some shards only, and compacts the newest revision.',
  fences: 'Many transactions compare the same few keys, while others write them.',
  cachedScans:
    'Ends pages of the state store early, as the scan cache may. The cache itself is not simulated.',
  longWalks:
    'Ends every page of the state store after a few rows, so that deletes, compactions, hashes and backups take many steps.',
  sharedStreams: 'Keeps several watches on one stream, and asks for their progress during faults.',
  tightMemory: "Tiny budgets for the shards' caches, the watch queues and reads of the state store.",
  lines: 'Many clients read the keys of one lock, so that their reads share walks or use an index.',
  leasedWrites: 'Attaches keys in all shards to a few leases, while these are revoked.',
  stragglers: 'Delays one kind of message at a time, and has clients cancel requests.',
  detours: 'Like stragglers, and also gives moving shards a new target.',
  staleMaps: 'Delays log entries, so that members route by old shard maps.',
  lateReplies: 'Delays replies between members.',
  stalledStores: 'Stalls state stores while members come and go.',
  halfJoined: "Delays a new member's snapshots, and crashes it between two of them.",
  lastCopies: 'Like halfJoined, and the other member leaves after a merge.',
  quickMerges: 'Like resends without other faults, so most merges succeed.',
  lags: 'Adds stalled state stores to another profile, and often delays one or two kinds of messages.',
  filling: 'Sends clients and watchers to members that are waiting for a snapshot.',
  manyChecks: 'Runs data checks back to back in nine shards.',
  lastingLoss:
    'Keeps one member down after the faults, often a leader in the middle of a split or merge. The others must serve without it.',
  shiftChanges:
    'Stops a member that has helped to commit a split or merge, just as another comes back that missed it.',
  turnover: 'Like shiftChanges, while members come and go.',
  mergeChains: 'Like shiftChanges. A member has several merges ahead in its logs, and restarts slowly.',
  busyChains: 'Like mergeChains, under the workloads of other profiles.',
  lateShifts:
    'Like shiftChanges. A member comes back just when it first needs a snapshot, or its shard has moved.',
  stalledSplits: "Stalls the store of the meta group's leader, then splits a shard and removes a member.",
  backups: 'Members make backups during faults and compactions, also of shards that they do not have.',
  manyShards: 'Starts with 30 to 50 shards, so that watches across them wait at gaps before they ask.',
  laggingReplicas: 'Like lags. A replica that is a few entries behind leaves its reads to the leader.',
  rollingRestarts: 'Stops and starts one member after another. No request to the others may fail.',
  deposedPairs: 'Like deposed, for the oracle. One follower stays with it, and goes on asking it.',
} as const

export type ProfileName = keyof typeof PROFILE_PURPOSES

export const PROFILES = Object.keys(PROFILE_PURPOSES) as readonly ProfileName[]

export const isProfile = (name: string): name is ProfileName => Object.hasOwn(PROFILE_PURPOSES, name)

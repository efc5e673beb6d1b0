import type { ProfileName } from './plan/profiles.js'
import type { Draw } from './plan/swarm.js'

/** Runs that once found something. They are replayed for ever, although a changed draw may make others of them. */
export interface RegressSeed {
  readonly seed: number
  readonly profile: ProfileName
  /** What could be drawn when it was found. */
  readonly draw: Draw
  readonly found: string
}

export const REGRESS_SEEDS: readonly RegressSeed[] = [
  { seed: 8, profile: 'calm', draw: 1, found: 'purging the log asked for the same move for ever' },
  {
    seed: 16,
    profile: 'swarm',
    draw: 1,
    found: 'a single node did not go on applying when the overlay had room again',
  },
  {
    seed: 116,
    profile: 'swarm',
    draw: 1,
    found: 'a single node did not ask its disk for the next entries to apply',
  },
  {
    seed: 385,
    profile: 'swarm',
    draw: 1,
    found: 'the checker gave a request to the end of a lease (its own mistake)',
  },
  {
    seed: 23,
    profile: 'swarm',
    draw: 1,
    found: 'the checker blamed a late request for the end of a lease (its own mistake)',
  },
  {
    seed: 1054,
    profile: 'swarm',
    draw: 1,
    found: 'a lease that expired under one leadership was revoked by the next, which had renewed it',
  },
  {
    seed: 1073,
    profile: 'swarm',
    draw: 1,
    found: 'rows that had not reached the store yet survived the install of a snapshot',
  },
  { seed: 1083, profile: 'swarm', draw: 1, found: 'the same, on another path' },
  {
    seed: 300,
    profile: 'swarm',
    draw: 1,
    found: 'slow watchers were still slow when catching up was demanded (its own mistake)',
  },
  { seed: 5012, profile: 'swarm', draw: 1, found: 'the same' },
  {
    seed: 5057,
    profile: 'swarm',
    draw: 1,
    found:
      'a write of a session was sent again while a disk was slow, longer than demanded (its own mistake)',
  },
  {
    seed: 900,
    profile: 'swarm',
    draw: 1,
    found: 'a command that waited used rows fetched before earlier entries had reached the store',
  },
  {
    seed: 888,
    profile: 'swarm',
    draw: 1,
    found: 'the checker handed out requests greedily and had none left for a write (its own mistake)',
  },
  {
    seed: 1,
    profile: 'members',
    draw: 3,
    found: 'who was removed went on leading a group, and never heard that it should let itself go',
  },
  {
    seed: 4,
    profile: 'members',
    draw: 3,
    found:
      'a newcomer voted before it had a state, and could not come back without the majority it was part of',
  },
  {
    seed: 20045,
    profile: 'swarm',
    draw: 3,
    found:
      'who was removed was turned away for good by a member that had just started and still needed its vote',
  },
  {
    seed: 167,
    profile: 'swarm',
    draw: 3,
    found:
      'removed members gave the leadership to one another, and never got so far as to let a successor in',
  },
  {
    seed: 127,
    profile: 'delays',
    draw: 3,
    found: 'a removal was given to one that was asked for after a stale read had shown it (its own mistake)',
  },
  {
    seed: 60037,
    profile: 'swarm',
    draw: 4,
    found: 'a start whose log had not heard of an installed snapshot was taken for a loss (its own mistake)',
  },
  {
    seed: 60047,
    profile: 'swarm',
    draw: 4,
    found: 'a changed member that was still being checked at its start had to be named (its own mistake)',
  },
  { seed: 61001, profile: 'upkeep', draw: 4, found: 'the same' },
  {
    seed: 61001,
    profile: 'powerLoss',
    draw: 4,
    found: 'an unsynced entry of a later leader that survived was taken for a loss (its own mistake)',
  },
  {
    seed: 61003,
    profile: 'members',
    draw: 4,
    found:
      'what was committed just before a change of members was judged by the members after it (its own mistake)',
  },
  {
    seed: 61008,
    profile: 'members',
    draw: 4,
    found: 'nobody found a member at the address that only its own log and one more knew',
  },
  {
    seed: 62020,
    profile: 'members',
    draw: 4,
    found: 'who was removed and wiped, and knew nobody who had not moved, had to end (its own mistake)',
  },
  {
    seed: 9,
    profile: 'shards',
    draw: 6,
    found:
      'a shard whose last write was older than a compaction of all could not be hashed, and never served',
  },
  {
    seed: 32,
    profile: 'shards',
    draw: 6,
    found:
      'a member was compared with one that had not applied a split yet, and ended itself; ' +
      'a split waited for the data check of a replica whose snapshot waited for that split',
  },
  {
    seed: 61,
    profile: 'shards',
    draw: 6,
    found: 'a watch missed what a snapshot from behind a split had brought',
  },
  {
    seed: 49,
    profile: 'shards',
    draw: 6,
    found: 'a right half that was in the store and not in the log began again with a term behind its log',
  },
  {
    seed: 90018,
    profile: 'moves',
    draw: 7,
    found:
      'a replica that started in the middle of an install took the members of the map for those where its log begins',
  },
  {
    seed: 90065,
    profile: 'moves',
    draw: 7,
    found:
      'watches that follow shards elsewhere took the room of requests, and a decided transaction never ended everywhere in one round',
  },
  {
    seed: 91018,
    profile: 'moves',
    draw: 8,
    found: 'the header of a watch went back when the watch was brought to other shards',
  },
  {
    seed: 91039,
    profile: 'moves',
    draw: 8,
    found:
      'a removed member was told to end while a shard that those who told it had no replica of still counted it',
  },
  {
    seed: 95003,
    profile: 'moves',
    draw: 7,
    found: 'the header of a watch went back at a hub that was not as far',
  },
  {
    seed: 36,
    profile: 'rowRot',
    draw: 9,
    found:
      'serializable reads went back when a replica that had sent them on was filled with an older snapshot',
  },
  {
    seed: 99236,
    profile: 'blackouts',
    draw: 9,
    found:
      'the oldest transaction waited in vain: younger ones took the locks of its other shards before it, again and again',
  },
  {
    seed: 99201,
    profile: 'blackouts',
    draw: 9,
    found: 'the locks of coordinators that had started again were waited for',
  },
  {
    seed: 2,
    profile: 'moves',
    draw: 9,
    found:
      'a leader hid a long command until it was published, for which it needed a follower that waited for a snapshot, which was not made before',
  },
  {
    seed: 4027,
    profile: 'moves',
    draw: 9,
    found:
      'a member stayed drained because nobody was there to take that back, and so could not replace a dead one (its own mistake)',
  },
  { seed: 4106, profile: 'moves', draw: 9, found: 'the same' },
  {
    seed: 4031,
    profile: 'moves',
    draw: 9,
    found:
      'a removed member was never told so: a shard that it had left waited for a dead one before it said that it had changed',
  },
  {
    seed: 4069,
    profile: 'moves',
    draw: 9,
    found:
      'a leader waited to be compared with followers that waited for its snapshot, and gave all its other shards away for that, again and again',
  },
  {
    seed: 5007,
    profile: 'shards',
    draw: 9,
    found:
      'clients watched at a removed member that nobody could reach, and waited for ever (its own mistake)',
  },
  {
    seed: 5025,
    profile: 'shards',
    draw: 9,
    found:
      'a member could hash nothing: it asked one leader of more shards for all of them at once than that takes requests; and among 45 groups the meta group never had its turn to add a member',
  },
  {
    seed: 5001,
    profile: 'moves',
    draw: 10,
    found:
      'the answer to a hash request was lost with the connection that brought it, and waited for until its deadline, ten minutes later',
  },
  {
    seed: 208,
    profile: 'sessions',
    draw: 11,
    found:
      'a leader of many shards compared the data of the first few with the other members, and never of the rest',
  },
  {
    seed: 229,
    profile: 'sessions',
    draw: 11,
    found:
      'a removed member that had to lead, as nobody else reached enough voters, gave the leadership away again and again',
  },
  {
    seed: 22,
    profile: 'sessions',
    draw: 11,
    found:
      'a replica was let go before it had heard of a split: the right half had no leader, as it counted on the vote of a member that never got a replica of it',
  },
  {
    seed: 31026,
    profile: 'moves',
    draw: 11,
    found:
      'a replica was to move to a member that was lost meanwhile, and waited for it for ever: of two places one was missing',
  },
  {
    seed: 14,
    profile: 'shardDisks',
    draw: 12,
    found: 'the damaged mark of a replica that had moved away crashed its member at every start',
  },
  {
    seed: 26,
    profile: 'shardDisks',
    draw: 12,
    found:
      'the leader of a shard asked its damaged replica of the meta group for revisions in an endless loop',
  },
  {
    seed: 114,
    profile: 'merges',
    draw: 12,
    found: 'a merge made a new leader commit an entry of an earlier term',
  },
  {
    seed: 4,
    profile: 'slowStores',
    draw: 12,
    found: 'a shard that was absorbed while a starting member searched its store was loaded again',
  },
  {
    seed: 12,
    profile: 'slowStores',
    draw: 12,
    found:
      'two replicas had entries of a new shard, and had lost its members in a crash: it never got a leader',
  },
  {
    seed: 1012,
    profile: 'merges',
    draw: 12,
    found: 'the simulator let a prepare that had to wait end earlier transactions (its own mistake)',
  },
  {
    seed: 1108,
    profile: 'merges',
    draw: 12,
    found: 'a damaged leader called a sound member corrupt, because the third gave no hash at that moment',
  },
  {
    seed: 9007,
    profile: 'deposed',
    draw: 12,
    found: 'the checker held a member whose clock stood still to the age of a read (its own mistake)',
  },
  {
    seed: 6,
    profile: 'faultless',
    draw: 12,
    found:
      'a transfer in a joint configuration left a shard without a leader, and a watch waited for a dropped replica',
  },
  {
    seed: 65,
    profile: 'faultless',
    draw: 12,
    found: 'a member that was a moment behind missed a merge, and needed a snapshot',
  },
  {
    seed: 88,
    profile: 'faultless',
    draw: 12,
    found: 'a watch waited for the snapshot of a replica although other members could serve it',
  },
  {
    seed: 430001,
    profile: 'faultless',
    draw: 12,
    found: 'a write was proposed behind a commit of the same turn that had a higher revision',
  },
  {
    seed: 430005,
    profile: 'merges',
    draw: 12,
    found:
      'a member that restarted while it joined overlooked its replica of a shard that was merged meanwhile',
  },
  {
    seed: 430037,
    profile: 'merges',
    draw: 12,
    found:
      'the only copy of a shard was damaged while the other replicas waited for a snapshot (a limit of the store)',
  },
  {
    seed: 14,
    profile: 'handovers',
    draw: 13,
    found: 'a member was removed before it could apply a split, and the new shard never got a leader',
  },
  {
    seed: 12,
    profile: 'pairMerges',
    draw: 13,
    found: 'a removed member with stale replicas told another one to stop, whose vote a shard still needed',
  },
  {
    seed: 35,
    profile: 'pairMerges',
    draw: 13,
    found:
      'a member left a shard before it got the snapshot that it needed to vote in the right half of a split',
  },
  {
    seed: 36,
    profile: 'pairMerges',
    draw: 13,
    found: 'a half joined member was removed and could not start again, although a shard needed its vote',
  },
  {
    seed: 46,
    profile: 'pairMerges',
    draw: 13,
    found: 'a healthy member stopped, because a voter joined during its data check',
  },
  {
    seed: 123,
    profile: 'pairMerges',
    draw: 13,
    found: 'a leader removed itself just after a merge, and took the only copy of the right half with it',
  },
  {
    seed: 5,
    profile: 'shardQuota',
    draw: 13,
    found: 'an alarm was acknowledged before a shard on other members followed it',
  },
  {
    seed: 24,
    profile: 'fewReplicas',
    draw: 13,
    found: 'a removed member had the only copy of a shard, and never learned where to move it',
  },
  {
    seed: 1226,
    profile: 'fewReplicas',
    draw: 13,
    found: 'a member missed the roster after its restart, and refused a leader that had joined meanwhile',
  },
  {
    seed: 2143,
    profile: 'fewReplicas',
    draw: 13,
    found: 'a changed map reached the store before a shard of the first map was founded there',
  },
  {
    seed: 2687,
    profile: 'fewReplicas',
    draw: 13,
    found: 'messages went through a member that passed nothing on since its restart',
  },
  {
    seed: 5251,
    profile: 'fewReplicas',
    draw: 13,
    found: 'a removed member was told to stop while a split that needed its vote was being replayed',
  },
  {
    seed: 7005,
    profile: 'shardUsers',
    draw: 13,
    found: 'a compaction reached only the left half of the first split, so a merge of the halves never ended',
  },
  {
    seed: 7017,
    profile: 'shardQuota',
    draw: 13,
    found: 'a new leader compacted only the left half of the first split, and the quota was never freed',
  },
  {
    seed: 7036,
    profile: 'links',
    draw: 13,
    found:
      'a compaction overtook the watch of a member behind a cut link, and the check took that for silence',
  },
  {
    seed: 9007,
    profile: 'swarm',
    draw: 13,
    found: 'a damaged replica was repaired from an older snapshot, so serializable reads could go back',
  },
  {
    seed: 9017,
    profile: 'swarm',
    draw: 13,
    found: 'the check waited for the repair of damaged rows on a disk that had since been wiped',
  },
  {
    seed: 9156,
    profile: 'swarm',
    draw: 13,
    found: 'the simulator damaged the rows of the only voter of a shard, which no learner can repair',
  },
  {
    seed: 712321,
    profile: 'slowStores',
    draw: 13,
    found:
      'a restarted node repeated the split of an absorbed shard, and the check expected its deleted state',
  },
  {
    seed: 9850,
    profile: 'swarm',
    draw: 13,
    found:
      'the store synced a put while the rest of its batch waited, and the check compared it with what Raft had heard',
  },
  {
    seed: 1,
    profile: 'shards',
    draw: 13,
    found: 'simulated watchers stayed with a wiped founder that knew none of the remaining members',
  },
  {
    seed: 12,
    profile: 'shards',
    draw: 13,
    found: 'a member that did not know of the oracle yet refused a transaction across shards',
  },
  {
    seed: 5700,
    profile: 'members',
    draw: 13,
    found: 'a removed member was expected to stop, although the only member that it could reach was wiped',
  },
  {
    seed: 52100,
    profile: 'cachedScans',
    draw: 13,
    found:
      'a wiped member kept running, because every refusal went through another member that had refused it too',
  },
  {
    seed: 11,
    profile: 'sharedStreams',
    draw: 13,
    found: 'a progress response was older than a revision that the member had told a client',
  },
  {
    seed: 15,
    profile: 'sharedStreams',
    draw: 13,
    found: 'a progress response was older than the start of a watch',
  },
  {
    seed: 52,
    profile: 'halfJoined',
    draw: 13,
    found: 'two unchecked members handed a shard to each other, so neither waited long enough for a dead one',
  },
  {
    seed: 1007,
    profile: 'lastCopies',
    draw: 13,
    found: 'startup checks that could not be decided took every hash, so the other shards were never checked',
  },
  {
    seed: 2000,
    profile: 'stalledStores',
    draw: 13,
    found: 'serializable reads through a member that had just joined went back to a lower revision',
  },
  {
    seed: 2096,
    profile: 'halfJoined',
    draw: 13,
    found:
      'a replica waited ten seconds for the snapshot of a dead leader, while a new shard needed its vote',
  },
  {
    seed: 3039,
    profile: 'stalledStores',
    draw: 14,
    found: 'a removed member whose vote was still needed was turned away by one that had never seen it',
  },
]

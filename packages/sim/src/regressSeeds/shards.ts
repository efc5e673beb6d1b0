import type { RegressSeed } from './regressSeed.js'

/** Found by profiles that focus on shards. */
export const SHARD_SEEDS: readonly RegressSeed[] = [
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
    seed: 712321,
    profile: 'slowStores',
    draw: 13,
    found:
      'a restarted node repeated the split of an absorbed shard, and the check expected its deleted state',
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
  { seed: 3, profile: 'manyChecks', draw: 14, found: 'the periodic data check never reached some shards' },
  {
    seed: 10037,
    profile: 'halfJoined',
    draw: 14,
    found: 'a removed member with the only copy of a merged shard could not finish the merge after a restart',
  },
  {
    seed: 10113,
    profile: 'lastCopies',
    draw: 14,
    found: 'the meta group let the only voter of a shard go, while its leader had no replica of that shard',
  },
  {
    seed: 10042,
    profile: 'halfJoined',
    draw: 14,
    found: 'two wiped founders were expected to tell each other of a removal',
  },
  {
    seed: 62,
    profile: 'shardDisks',
    draw: 14,
    found: 'a store that was emptied was expected to have a right half, after a second restart',
  },
  {
    seed: 12018,
    profile: 'lastCopies',
    draw: 14,
    found: 'the only voter of a shard was told to stop by a replica from before it had joined',
  },
  {
    seed: 14014,
    profile: 'filling',
    draw: 14,
    found: 'a merge waited for a commit, and the commit for a snapshot that only fitted after the merge',
  },
  {
    seed: 15007,
    profile: 'filling',
    draw: 14,
    found: 'a voter was told to stop by a member that knew of it only from a roster',
  },
  {
    seed: 111,
    profile: 'lastingLoss',
    draw: 14,
    found: 'a split waited for a commit, and the commit for a snapshot that only fitted after the split',
  },
  {
    seed: 136,
    profile: 'lastingLoss',
    draw: 14,
    found: 'a restart with a half-installed left half and an old map did not load the right half',
  },
  {
    seed: 127,
    profile: 'lastingLoss',
    draw: 14,
    found: 'the truth missed entries that were first applied in the turn that installed a snapshot',
  },
  {
    seed: 456,
    profile: 'lastingLoss',
    draw: 14,
    found: 'an empty voter of a right half retired when a move began, and the shard lost its majority',
  },
  {
    seed: 338,
    profile: 'lastingLoss',
    draw: 14,
    found: 'a replica cleared the second copy of a right half for a snapshot of the left one',
  },
  {
    seed: 16001,
    profile: 'lastingLoss',
    draw: 14,
    found: 'a merge was committed by a member without the frozen shard, which left a single copy',
  },
  {
    seed: 130,
    profile: 'lastingLoss',
    draw: 14,
    found:
      'a snapshot from before a merge never fitted the map, and its sender needed it to commit the merge',
  },
  {
    seed: 191,
    profile: 'lastingLoss',
    draw: 14,
    found:
      'a replica without a state helped to commit the first entry of a term, and the third was left behind',
  },
  {
    seed: 20009,
    profile: 'lastCopies',
    draw: 14,
    found: 'a member that the frozen shard had let go never helped to commit the merge',
  },
  {
    seed: 11,
    profile: 'lastCopies',
    draw: 14,
    found: 'a merge was committed by a new voter that was still a learner of the right shard',
  },
  {
    seed: 20024,
    profile: 'halfJoined',
    draw: 14,
    found: 'a learner helped to commit its promotion although it could not apply a committed merge',
  },
  {
    seed: 20034,
    profile: 'turnover',
    draw: 14,
    found:
      'a removed leader waited for ever to hear from a right half that had let it go; later, a learner without a state agreed to its promotion',
  },
  {
    seed: 126,
    profile: 'stalledSplits',
    draw: 14,
    found:
      'a follower helped to commit a merge while its stalled store kept it from applying the split before',
  },
  {
    seed: 52002,
    profile: 'leasedWrites',
    draw: 14,
    found: 'a late welcome from before an upgrade made a member look old, so the new level was never used',
  },
  {
    seed: 54001,
    profile: 'faultless',
    draw: 14,
    found:
      'a follower whose snapshot was already behind the purged log waited ten election timeouts for the next one',
  },
  {
    seed: 55000,
    profile: 'fewReplicas',
    draw: 14,
    found: 'the simulated operator moved a running member to a new address without restarting it',
  },
  {
    seed: 131,
    profile: 'turnover',
    draw: 14,
    found: 'a leader gave up the right shard for a snapshot in the turn in which it proposed to absorb it',
  },
  {
    seed: 63012,
    profile: 'turnover',
    draw: 15,
    found: 'the leader of the right shard knew nothing of the left one, and let a voter of their merge go',
  },
  {
    seed: 97,
    profile: 'shiftChanges',
    draw: 14,
    found: 'a merge and a split gave a shard its old keys back, so a member with an old map purged its log',
  },
  {
    seed: 69006,
    profile: 'busyChains',
    draw: 15,
    found: 'the checker took a commit index that only the state store proved for one that the log holds',
  },
  {
    seed: 69228,
    profile: 'backups',
    draw: 16,
    found: 'a new member held its state for a backup before the meta group had a row',
  },
  {
    seed: 71701,
    profile: 'sharedStreams',
    draw: 18,
    found: 'the checker counted a learner as a second voter, though its promotion was only proposed',
  },
]

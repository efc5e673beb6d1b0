import type { RegressSeed } from './regressSeed.js'

/** Found by profiles that do not focus on shards. */
export const GENERAL_SEEDS: readonly RegressSeed[] = [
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
    seed: 9850,
    profile: 'swarm',
    draw: 13,
    found:
      'the store synced a put while the rest of its batch waited, and the check compared it with what Raft had heard',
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
    seed: 36001,
    profile: 'fullDisks',
    draw: 14,
    found: 'the checker took an unanswered delete of the last key of a lease for the work of a later revoke',
  },
  {
    seed: 53006,
    profile: 'beats',
    draw: 14,
    found: 'the final check read a row that the simulator had damaged and no member had been asked to read',
  },
  {
    seed: 57005,
    profile: 'blackouts',
    draw: 14,
    found:
      'after a restart of five members, a shard waited out the turns of two voters whose logs were too short',
  },
  {
    seed: 13,
    profile: 'slowSnapshots',
    draw: 18,
    found: 'a follower began a snapshot again and again, because the leader took too long to fill a chunk',
  },
]

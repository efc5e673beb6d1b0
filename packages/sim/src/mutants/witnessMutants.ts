import type { Mutant } from './mutant.js'

/** Mistakes that let a follower's request prove a leadership that has ended. */
export const WITNESS_MUTANTS: readonly Mutant[] = [
  {
    id: 'M122',
    title: 'a witness proves the leadership although it forms no majority with the leader',
    file: 'raft/dist/reads.js',
    text: 'term === raft.term && isQuorumWith(raft, replica)',
    replacement: 'term === raft.term',
    profile: 'deposedPairs',
    draw: 19,
    seeds: [2],
    test: 'node/dist/test/witnesses.test.js',
    breaks: 'I39',
  },
]

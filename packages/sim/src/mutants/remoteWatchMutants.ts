import type { Mutant } from './mutant.js'

/** Mistakes that make a watch on a node without a replica skip a shard that it should have asked. */
export const REMOTE_WATCH_MUTANTS: readonly Mutant[] = [
  {
    id: 'M111',
    title: 'a shard names the revision of a transaction across shards without the other shards',
    file: 'node/dist/watch/recentWrites.js',
    text: 'recent.writes.push(write)',
    replacement: 'recent.writes.push({ revision: write.revision, shards: ALONE })',
    profile: 'moves',
    draw: 16,
    seeds: [9],
    breaks: 'I27',
  },
  {
    id: 'M112',
    title: 'a shard counts as quiet although it has promised at a later index',
    file: 'placement/dist/revisions/elsewhere.js',
    text: ' && promised.index <= last.index',
    replacement: '',
    profile: 'moves',
    draw: 16,
    seeds: [7],
    breaks: 'I27',
  },
]

import t from 'tap'
import { createRaft, step } from '@kvorum/raft'
import { configOf, defaults, rid } from './lab.js'

t.test('a snapshot does not undo a later change of members that the log still has', async t => {
  const raft = createRaft(
    { ...defaults, id: rid(2) },
    {
      now: 0,
      hardState: { term: 1, vote: rid(1), commit: 100 },
      base: { index: 50, term: 1 },
      config: configOf([1, 2, 4]),
      configIndex: 100,
      applied: 100,
      termRuns: [{ first: 51, term: 1 }],
      lastIndex: 100,
      configs: [],
      entries: [],
      lastTime: 0,
      mayVote: true,
      stateLost: false,
    },
  )
  step(raft, { kind: 'stateLost' })
  step(raft, { kind: 'installed', base: { index: 90, term: 1 }, config: configOf([1, 2, 3]) })
  t.same([raft.applied, raft.config.voters], [90, [1, 2, 4]])
})

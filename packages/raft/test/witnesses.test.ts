import t from 'tap'
import type { GroupConfig } from '@kvorum/model'
import {
  createRaft,
  hasReady,
  proposeConfig,
  provesLeadership,
  step,
  takeReady,
  witnessOf,
} from '@kvorum/raft'
import type { MessageBody, Raft } from '@kvorum/raft'
import { configOf, defaults, rid } from './lab.js'

/** Replica 1, with an empty log. */
const replicaIn = (config: GroupConfig, mayVote = true): Raft =>
  createRaft(
    { ...defaults, id: rid(1) },
    {
      now: 0,
      hardState: { term: 1, vote: rid(0), commit: 0 },
      base: { index: 0, term: 0 },
      config,
      configIndex: 0,
      applied: 0,
      termRuns: [],
      lastIndex: 0,
      configs: [],
      entries: [],
      lastTime: 0,
      mayVote,
      stateLost: false,
    },
  )

/** The replica gets the same message from all the others, and finishes its writes. */
function hearFromAll(raft: Raft, term: number, body: MessageBody): void {
  for (const { id } of raft.config.replicas)
    if (id !== raft.id)
      step(raft, { kind: 'receive', now: 0, message: { from: id, to: raft.id, term, ...body } })
  while (hasReady(raft, true)) if (takeReady(raft, true).persist) step(raft, { kind: 'persisted' })
}

/** It has been elected in term 2, and has committed nothing yet. */
function newLeaderIn(config: GroupConfig): Raft {
  const raft = replicaIn(config)
  step(raft, { kind: 'campaign', now: 0 })
  hearFromAll(raft, 2, { kind: 'preVoteReply', granted: true })
  hearFromAll(raft, 2, { kind: 'voteReply', granted: true })
  return raft
}

function leaderIn(config: GroupConfig): Raft {
  const raft = newLeaderIn(config)
  hearFromAll(raft, 2, { kind: 'appendReply', prevIndex: 0, rejected: false, match: 1 })
  return raft
}

/** The other replicas that would prove the leadership by naming this term. */
const proversOf = (raft: Raft, term = 2): number[] =>
  raft.config.replicas
    .map(({ id }) => id)
    .filter(replica => replica !== raft.id && provesLeadership(raft, { replica, term }))

t.test('a witness proves leadership only if it makes a majority with the leader', async t => {
  t.same(proversOf(leaderIn(configOf([1, 2, 3]))), [2, 3])
  t.same(proversOf(leaderIn(configOf([1, 2, 3], [4]))), [2, 3], 'a learner does not count')
  t.same(proversOf(leaderIn(configOf([1, 2, 3, 4]))), [])
  const joint = leaderIn(configOf([1, 2, 3]))
  const addVoters = configOf([4]).replicas
  proposeConfig(joint, 0, { addVoters, addLearners: [], promote: [], demote: [], remove: [rid(3)] })
  t.match(joint.config, { voters: [1, 2, 4], outgoing: [1, 2, 3] })
  t.same(proversOf(joint), [2], 'in a joint configuration, it needs both majorities')
})

t.test("a witness proves nothing in another term, or before the leader's first commit", async t => {
  const config = configOf([1, 2, 3])
  for (const term of [1, 3]) t.same(proversOf(leaderIn(config), term), [])
  const raft = newLeaderIn(config)
  t.equal(raft.role, 'leader')
  t.same(proversOf(raft), [])
})

t.test('a replica that may have forgotten its votes is no witness', async t => {
  const followerOf = (mayVote: boolean): Raft => {
    const raft = replicaIn(configOf([1, 2]), mayVote)
    hearFromAll(raft, 1, { kind: 'append', prevIndex: 0, prevTerm: 0, entries: [], commit: 0 })
    t.equal(raft.leader, 2)
    return raft
  }
  t.same(witnessOf(followerOf(true)), { replica: 1, term: 1 })
  t.equal(witnessOf(followerOf(false)), null)
})

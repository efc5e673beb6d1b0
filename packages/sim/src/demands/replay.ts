import {
  createMachine,
  createOverlay,
  runStep,
  showCommand,
  type Machine,
  type Overlay,
} from '@kvorum/machine'
import { absorbing, applyShardEntry, createGroupMachine, pendingOf, type GroupMachine } from '@kvorum/node'
import { decodeRevisions, ORACLE_REVISIONS } from '@kvorum/placement'
import { decodeConfig } from '@kvorum/raft'
import type { Cluster } from '../cluster/cluster.js'
import { checksum } from '../node/storedState.js'
import { compareBytes, type Entry, type GroupId } from '@kvorum/model'

/**
 * I16: the whole log, carried out from nothing, ends in the state that the replicas have. The logs of right halves
 * begin where a split has left them.
 */
export function replay(cluster: Cluster): void {
  const { metaConfig, shards, oracle } = cluster.plan.bootstrap
  const replay: Replay = { cluster, overlay: createOverlay(), waiting: new Map() }
  for (const { group, range } of shards) {
    const machine = createGroupMachine('shard')
    machine.shard = createMachine({ group, range, checksum })
    machine.config = { index: 0, value: metaConfig }
    if (oracle === true) machine.revisions = ORACLE_REVISIONS
    replay.waiting.set(group, machine)
  }
  const inOrder = cluster.observer.truths.shards.toSorted((a, b) =>
    compareBytes(a.range!.start, b.range!.start),
  )
  for (const { group } of inOrder) replayGroup(replay, group)
}

interface Replay {
  readonly cluster: Cluster
  /** All shards go on with the rows that there are. */
  readonly overlay: Overlay
  readonly waiting: Map<GroupId, GroupMachine>
}

/** A shard that is absorbed has its turn when that entry comes. Its parent is to its left, and has made it by then. */
function replayGroup(replay: Replay, group: GroupId): Machine {
  const { truths, invariants } = replay.cluster.observer
  const machine = replay.waiting.get(group)!
  replay.waiting.delete(group)
  for (const entry of truths.get(group).entries) replayEntry(replay, machine, entry)
  const shard = machine.shard!
  invariants.observe({ kind: 'replayed', group, index: shard.applied, digest: `${shard.digest}` })
  return shard
}

function replayEntry(replay: Replay, machine: GroupMachine, entry: Entry): void {
  const pending = pendingOf('shard', entry)
  const absorbed = absorbing(machine, pending)
  if (absorbed !== null) pending.right = replayGroup(replay, absorbed.right)
  const outcome = runStep(applyShardEntry(machine, replay.overlay, pending), empty)
  if (entry.kind === 'config') machine.config = { index: entry.index, value: decodeConfig(entry.data) }
  if (outcome.kind === 'worked') showCommand(outcome.worked)
  if (outcome.kind !== 'split' || outcome.right === null) return
  const { right: shard } = outcome
  replay.waiting.set(shard.group, {
    ...createGroupMachine('shard'),
    shard,
    config: machine.config,
    revisions: decodeRevisions(shard.revisions.bytes()),
  })
}

type Fetch = Parameters<typeof runStep>[1]

const empty: Fetch = need => ({
  values: need.gets.map(() => null),
  pages: need.scans.map(() => ({ rows: [], more: false })),
})

import type { Epoch, GroupId, Index, PlacedEvents } from '@kvorum/model'
import { joinEvents } from '@kvorum/machine'
import { descriptorOf, resolvedByLog, watchAccounted, type Advance } from '@kvorum/placement'
import { noteSeen } from '../state/headers.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { askLeaders } from './asking.js'
import { isUnused, toldBy, type ShardHub } from './hub.js'
import { servedMachine, shardsOf } from './hubState.js'
import { isOracleMode, leaveDense, nameOf } from './leaveDense.js'
import { advanceMerging, loseEvents, splitMerging, takeMerged, type Merging } from './merging.js'
import type { ShardNews } from './news.js'
import { publishLost, publishTo } from './publish.js'
import { driveRemote, forgetRemotes, isRemote, outdatedRemotes } from './remoteHub.js'
import { fallsAsleep, isAsleep, wakeHubs } from './resting.js'
import { placeStranded, strand } from './stranded.js'

/**
 * Hubs of shards whose revisions the oracle gives. Watchers whose ranges touch the same shards share one.
 *
 *     apply ----------> news of each shard --\
 *     leaders' promises --------------------> merging of each hub --> whole revisions, in order --> watchers
 *            ^                                     |
 *            +------------- resolve <--------------+  what an event showed, the others are to resolve as well
 *
 * What a shard's log itself says about its events needs no promise, so a watch of one shard asks only for its progress.
 * Nor do revisions that this node has applied in other shards, so a watch of several asks only where those have a gap.
 * A promise waits at its hub until this node's replica has applied its index, so a replica that lags behind delays
 * and leaves nothing out.
 */

/** The shard has a new state: what happened in between is in its history. */
export function restartMerged(turn: Turn, group: Group): void {
  if (!isOracleMode(group)) return
  leaveDense(turn, group)
  // It may have been split meanwhile: whoever watched it is brought to the hub of the shards there are now.
  for (const [name, one] of turn.state.hub.merged) if (one.groups.includes(group.id)) strand(turn, name, one)
}

/**
 * The entry at `index` has split the shard here; the right half is loaded. To be called before anything behind the
 * entry is published: what was promised for its index speaks of the left half only.
 */
export function splitMerged(
  turn: Turn,
  split: { readonly group: GroupId; readonly index: Index; readonly epoch: Epoch; readonly right: GroupId },
): void {
  const { hub, groups: here } = turn.state
  leaveDense(turn, here.get(split.group)!)
  tellHubs(turn, hub.merged.values(), new Map([[split.group, split.index - 1]]))
  for (const [name, old] of [...hub.merged]) {
    if (old.merging === null || !old.groups.includes(split.group)) continue
    const groups = old.groups.flatMap(id => (id === split.group ? [id, split.right] : [id]))
    splitMerging(old.merging, split)
    // Where a snapshot was faster than the split, the right half has written more than is known of it here.
    loseEvents(old.merging, here.get(split.right)?.machine.shard?.revision ?? 0)
    old.groups = groups
    old.widenedAt = turn.now
    hub.merged.delete(name)
    hub.merged.set(nameOf(groups), old)
  }
}

/** Tells the hubs what is new, their watchers what may be told, and asks for more. Called once a turn. */
export function driveMerged(turn: Turn): void {
  const { hub } = turn.state
  const areAllAwake = wakeHubs(turn)
  if (areAllAwake) for (const [name, one] of hub.merged) if (mayRegroup(turn, one)) strand(turn, name, one)
  const busy: ShardHub[] = []
  for (const [name, one] of hub.merged) {
    if (isAsleep(turn.state, one) || fallsAsleep(turn.state, one)) continue
    if (isUnused(one)) hub.merged.delete(name)
    else if (!one.groups.every(id => turn.state.groups.has(id)) || isRemote(turn, one.groups))
      strand(turn, name, one)
    else busy.push(one)
  }
  for (const [name, one] of outdatedRemotes(turn)) strand(turn, name, one)
  // Stranded watchers may go to new hubs.
  const hubs = placeStranded(turn, areAllAwake) ? [...hub.merged.values()] : busy
  tellHubs(turn, hubs, new Map())
  askLeaders(turn, hubs)
  driveRemote(turn)
  if (areAllAwake) forgetRemotes(turn)
}

/**
 * After splits, a watcher would depend on shards that it does not watch. It moves to the hub of its own shards once the map has them,
 * unless a compaction has just passed this hub: a watcher that is behind would then be canceled.
 */
function mayRegroup(turn: Turn, hub: ShardHub): boolean {
  const { shards, options } = turn.state
  if (hub.widenedAt === null || turn.now < hub.widenedAt + options.limits.regroupAfterMs) return false
  if (!hub.groups.every(id => descriptorOf(shards, id) !== undefined)) return false
  return toldBy(hub) >= (shardsOf(turn, hub)?.compactRevision ?? 0)
}

/** `hubs` must include all that have news: the news are dropped afterwards. */
function tellHubs(turn: Turn, hubs: Iterable<ShardHub>, upTo: ReadonlyMap<GroupId, Index>): void {
  for (const one of hubs) if (one.merging !== null) tellHub(turn, one, one.merging, upTo)
  turn.state.hub.news.clear()
}

function tellHub(turn: Turn, hub: ShardHub, merging: Merging, upTo: ReadonlyMap<GroupId, Index>): void {
  const advances = new Map<GroupId, Advance<PlacedEvents>>()
  for (const { group, stream } of merging.watch.streams) {
    const news = turn.state.hub.news.get(group)
    const index = upTo.get(group) ?? appliedOf(turn, group)
    if (index <= stream.applied && news === undefined) continue
    const promised = [...(news?.promised ?? []), ...knownByLog(turn, group, upTo)]
    advances.set(group, {
      index: Math.max(index, stream.applied),
      events: news?.events ?? [],
      // One that was given behind a split, and comes before the split is applied here, is dropped with the old epoch.
      promised: promised.map(one => ({ revision: one.revision, index: one.index, epoch: stream.epoch })),
    })
    loseEvents(merging, news?.lostUpTo ?? 0)
  }
  if (advances.size > 0) advanceMerging(merging, advances, turn.state.options.limits.recentEventsBytesMax)
  if (upTo.size === 0) passAccounted(turn.state, merging)
  // A compaction may have come from far ahead of what this hub's shards have seen: they are asked to follow.
  const compacted = shardsOf(turn, hub)?.compactRevision ?? 0
  merging.wanted = Math.max(merging.wanted, compacted)
  tellWatchers(turn, hub, merging)
}

/** Revisions that this node has seen go to other shards need no promise. */
function passAccounted(state: NodeState, merging: Merging): void {
  const isCurrent = (group: GroupId, applied: Index): boolean =>
    servedMachine(state, group)?.applied === applied
  merging.watch = watchAccounted(merging.watch, state.accounted, isCurrent)
}

/** What this replica has resolved by what it has applied; nothing while that is not all that counts. */
function knownByLog({ state }: Turn, id: GroupId, upTo: ReadonlyMap<GroupId, Index>): ShardNews['promised'] {
  const machine = state.groups.get(id)?.machine
  if (machine === undefined || machine.shard === null || machine.installing || upTo.has(id)) return []
  const revision = resolvedByLog(machine.revisions.transactions, machine.shard.revision)
  return [{ revision, index: machine.applied }]
}

/** While the state is being replaced, nothing of it counts. */
function appliedOf({ state }: Turn, id: GroupId): Index {
  const machine = state.groups.get(id)?.machine
  return machine === undefined || machine.installing ? 0 : machine.applied
}

function tellWatchers(turn: Turn, hub: ShardHub, merging: Merging): void {
  const merged = takeMerged(merging)
  if (merged === null) return
  // A write that changed nothing has not been noted, and watchers may now be told its revision.
  noteSeen(turn.state, merging.watch.emitted)
  if (merged.kind === 'lost') {
    publishLost(hub, merged.after + 1, merging.watch.emitted)
    return
  }
  for (const { revision, events } of merged.revisions) publishTo(turn, hub, joinEvents(revision, events))
}

import {
  passesFence,
  type Epoch,
  type GroupId,
  type Millis,
  type Revision,
  type WatchCreate,
} from '@kvorum/model'
import { accountPart, newMergedWatch, noneAccounted, promisedPast, type Accounted } from '@kvorum/placement'
import { isElsewhere } from '../calls/remotes.js'
import { lagsAfterSnapshot } from '../state/lag.js'
import type { Turn } from '../state/state.js'
import { isAnyBeyondRepair } from '../store/repairs.js'
import { waitsForGap } from './asking.js'
import { createShardHub, isUnused, type ShardHub, type Watcher } from './hub.js'
import { servedMachine } from './hubState.js'
import { leaveOut, type Interest } from './interest.js'
import { nameOf } from './leaveDense.js'
import { createMerging, type Merging } from './merging.js'
import { publishLost, publishTo } from './publish.js'
import { createRecent } from './recent.js'
import { readRemote } from './remoteHistory.js'
import { follow, isOnMap, look, remoteShard, resolve, type RemoteShard } from './remoteShards.js'
import { fallsAsleep, isAsleep } from './resting.js'

/**
 * Hubs of shards that not all have a replica here. They are clients of the shards' leaders, also of those whose shards
 * are here:
 *
 *     follow  ---> the shard's leader: how far it is, as soon as something has happened  --\
 *     resolve ---> the others promise a revision that no shard has named                 ---> merging: told up to R
 *     history ---> what is watched, up to R, page by page, in one order --> recent events, watchers that are up to date
 *             \--> the same for a watcher that is behind, of its own range
 *
 * Nothing is kept here but the page that is under way: what was promised is read again from whoever leads by then, at
 * the index that was promised. What was said is said of a range; when the map gives a shard another one, the watchers
 * go on, from what they were told last, at a hub that asks anew.
 */
export interface RemoteReading {
  /** Its shards, with the ranges that they had when it began. */
  readonly shards: readonly RemoteShard[]
  /** Everything at or below this was told to watchers; null: the shards have not all said how far they are. */
  told: Revision | null
  /** Revisions that these shards have named as theirs. Their ranges do not overlap, so the others have nothing there. */
  readonly accounted: Accounted
  /** Null: it has had no watcher yet. */
  interest: Interest | null
  reading: boolean
  again: Millis
}

/** Whether a watch of these shards is read from other nodes. A replica that lags after its snapshot counts as missing. */
export function isRemote(turn: Turn, groups: readonly GroupId[]): boolean {
  let isAnyMissing = false
  for (const id of groups) {
    if (servedMachine(turn.state, id) === null) {
      if (!mayAskFor(turn, id)) return false
      isAnyMissing = true
    } else if (lagsAfterSnapshot(turn.state.groups.get(id)!) && mayAskFor(turn, id)) isAnyMissing = true
  }
  // Calls for a damaged replica fail here, so the hub would never hear of that shard.
  return isAnyMissing && !isAnyBeyondRepair(turn, groups)
}

const mayAskFor = ({ state }: Turn, id: GroupId): boolean =>
  isElsewhere(state, id) && (state.groups.get(id)?.quarantined ?? null) === null

/** Null: the map does not have them all (any more). */
export function remoteHub(turn: Turn, groups: readonly GroupId[]): ShardHub | null {
  const { hubs } = turn.state.hub.remote
  const name = nameOf(groups)
  const known = hubs.get(name)
  if (known !== undefined && isCurrent(turn, known)) {
    // It may have been heard in this turn what it waits for.
    if (known.merging !== null && known.remote?.told === null) advance(turn, known, known.merging)
    return known
  }
  const shards = recordsOf(turn, groups)
  if (shards === null) return null
  const merging = createMerging(asOneStream(groups), 0)
  const hub = createShardHub(groups, 0, merging, {
    shards,
    told: null,
    accounted: noneAccounted(),
    interest: null,
    reading: false,
    again: 0,
  })
  // The watchers of the one that is outdated have not been placed anew yet.
  if (known !== undefined) hubs.set(`${name} until ${turn.state.shards.version}`, known)
  hubs.set(name, hub)
  advance(turn, hub, merging)
  return hub
}

function recordsOf(turn: Turn, groups: readonly GroupId[]): RemoteShard[] | null {
  const shards = groups.map(id => remoteShard(turn, id)).filter(shard => shard !== null)
  return shards.length === groups.length ? shards : null
}

/** Whether its shards have the ranges that they had when it began. */
const isCurrent = ({ state }: Turn, { remote }: ShardHub): boolean =>
  remote?.shards.every(shard => isOnMap(state, shard)) === true

/**
 * Whether the shards have been heard since the watch was asked for, `looks` ago: where it begins, and whether it is
 * allowed, is not to be older than that.
 */
export function areHeard(turn: Turn, groups: readonly GroupId[], looks: number): boolean {
  const shards = recordsOf(turn, groups)
  if (shards === null) return false
  let heard = true
  for (const shard of shards) {
    shard.usedAt = turn.now
    if (shard.looked > looks) continue
    heard = false
    look(turn, shard)
  }
  return heard
}

/** Whether the shards know of no newer users and roles than those by which the watch was allowed. */
export function passesFences(turn: Turn, groups: readonly GroupId[], create: WatchCreate): boolean {
  const shards = recordsOf(turn, groups) ?? []
  return shards.every(({ fence }) => passesFence(fence, create.authRevision ?? null))
}

/** The highest revision that its shards have spoken of. */
export const heardOf = ({ shards }: RemoteReading): Revision =>
  shards.reduce((most, { promised }) => Math.max(most, promised?.revision ?? 0), 0)

/** Hubs whose watchers have to find another: the map has changed, or all their shards are here now and have caught up. */
export function outdatedRemotes(turn: Turn): [string, ShardHub][] {
  const outdated: [string, ShardHub][] = []
  for (const [name, hub] of turn.state.hub.remote.hubs)
    if (!isAsleep(turn.state, hub) && !(isCurrent(turn, hub) && isRemote(turn, hub.groups)))
      outdated.push([name, hub])
  return outdated
}

/** Tells the hubs what was heard, reads what may be told, and asks for more. Called once a turn. */
export function driveRemote(turn: Turn): void {
  const { remote } = turn.state.hub
  remote.hasNews = false
  const wants = new Map<RemoteShard, Revision>()
  for (const [name, hub] of remote.hubs) {
    if (isAsleep(turn.state, hub)) continue
    if (isUnused(hub)) remote.hubs.delete(name)
    else if (hub.remote !== null && fallsAsleep(turn.state, hub))
      for (const shard of hub.remote.shards) shard.usedAt = turn.now
    else if (hub.merging !== null && hub.remote !== null) {
      advance(turn, hub, hub.merging)
      readNext(turn, hub, hub.merging)
      const due = dueRevision(turn, hub.remote, hub.merging)
      for (const shard of hub.remote.shards) {
        const wanted = (shard.promised?.revision ?? 0) < due ? due : 0
        wants.set(shard, Math.max(wanted, wants.get(shard) ?? 0))
      }
    }
  }
  remote.heard.clear()
  for (const [shard, wanted] of wants) {
    shard.usedAt = turn.now
    follow(turn, shard)
    if (wanted > 0) resolve(turn, shard, wanted)
  }
}

/** What the hub's shards are to promise now; 0: nothing. */
function dueRevision(turn: Turn, { shards }: RemoteReading, merging: Merging): Revision {
  let behind = 0
  for (const { promised } of shards) if ((promised?.revision ?? 0) < merging.wanted) behind++
  return waitsForGap(turn, merging, merging.wanted, behind) ? 0 : merging.wanted
}

/** To be called when all hubs have been driven: one that is asleep does not mark its shards as used. */
export function forgetRemotes({ state, now }: Turn): void {
  const { shards } = state.hub.remote
  for (const shard of shards.values()) if (now - shard.usedAt > FORGOTTEN_AFTER_MS) shards.delete(shard.group)
}

const FORGOTTEN_AFTER_MS = 10_000

function advance(turn: Turn, hub: ShardHub, merging: Merging): void {
  const { remote } = hub
  if (remote === null) return
  passAccounted(turn, remote)
  let least = Infinity
  for (const { promised } of remote.shards) least = Math.min(least, promised?.revision ?? 0)
  if (least > merging.watch.emitted) merging.watch = newMergedWatch(asOneStream(hub.groups), least)
  merging.wanted = Math.max(merging.wanted, heardOf(remote))
  if (remote.told !== null || remote.shards.some(({ promised }) => promised === null)) return
  remote.told = least
  hub.recent = createRecent(least)
}

/** No events are held here, so all that counts is the lowest promise. */
const asOneStream = (groups: readonly GroupId[]): { group: GroupId; epoch: Epoch }[] => [
  { group: groups[0]!, epoch: 1 },
]

/** A promise also covers the revisions that follow it without a gap, and that went to other shards. */
function passAccounted({ state }: Turn, { shards, accounted }: RemoteReading): void {
  for (const { group, writes } of shards)
    if (state.hub.remote.heard.has(group)) for (const write of writes) accountPart(accounted, group, write)
  for (const shard of shards) shard.promised &&= promisedPast(shard.promised, accounted)
}

/** Tells the watchers what is promised, a page at a time. */
function readNext(turn: Turn, hub: ShardHub, { watch }: Merging): void {
  const { remote } = hub
  if (remote === null || remote.told === null || remote.reading || turn.now < remote.again) return
  const to = watch.emitted
  const { interest } = remote
  if (remote.told >= to || interest === null) return
  const unwanted = unwantedUpTo(hub, remote.told, to)
  if (unwanted - remote.told > turn.state.options.limits.unwantedRevisionsMax) {
    remote.told = unwanted
    hub.recent = createRecent(unwanted)
    turn.state.hub.remote.hasNews = true
    if (unwanted === to) return
  }
  const from = remote.told + 1
  remote.reading = true
  readRemote(turn, remote.shards, { from, to, ...interest }, (later, page) => {
    remote.reading = false
    later.state.hub.remote.hasNews = true
    if (page.ok) {
      remote.told = page.value.next - 1
      const hasGrown = remote.interest !== interest
      if (hasGrown) leaveOut(hub, interest, from)
      for (const events of page.value.events) publishTo(later, hub, events)
      if (hasGrown) hub.recent = createRecent(remote.told)
    } else if (page.error.code === 'compacted' || page.error.code === 'responseTooLarge') {
      // Whoever wants it is told so, or finds less that is too much, when it reads for itself.
      remote.told = to
      publishLost(hub, from, to)
    } else remote.again = later.now + later.state.options.heartbeatMs
  })
}

/**
 * The last revision up to `to` that lies before the start of every watcher; `told` if there is none after that. A new hub begins at
 * the promise of its idlest shard, and the others may have a long history since then.
 */
function unwantedUpTo(hub: ShardHub, told: Revision, to: Revision): Revision {
  let unwanted = to
  // Usually the first watcher ends this loop.
  for (const { next } of watchersOf(hub)) {
    unwanted = Math.min(unwanted, next - 1)
    if (unwanted <= told) return told
  }
  return unwanted
}

function* watchersOf({ behind, ranges, points }: ShardHub): Generator<Watcher> {
  yield* behind
  yield* ranges
  for (const watchers of points.values()) yield* watchers
}

import { type GroupId, type Index, type Millis, type StoreWrite } from '@kvorum/model'
import { overlayBytes, overlayDrop, overlayFreeze } from '@kvorum/machine'
import { isCrowded } from '../consensus/beatOutbox.js'
import { isIdle } from '../state/idle.js'
import { takeId, type Group, type NodeState, type Turn } from '../state/state.js'
import { resumeBulkWrites } from './bulkWrites.js'
import { holdForFoundings } from './foundings.js'
import { purge, wantsPurge } from './purge.js'
import { oldestHold } from './tasks.js'

/**
 * The way from the overlay into the store: one large batch at a time, in the background, without sync. The
 * applied index travels in the same batch as the data. Now and then a batch is synced, and only then may the
 * log forget what the store now holds for certain.
 */
export interface Flushing {
  /** Batches that are cut and wait for their turn, oldest first. */
  readonly queue: Batch[]
  /** The one that the store is writing. */
  out: Batch | null
  lastAt: Millis
  /** When the logs are next compared with their budget. */
  budgetDue: Millis
  /** When many groups have written: when they are next checked for a log to purge. */
  purgeDue: Millis
  /** The next batch must be synced (to purge the log, or to finish an installed snapshot). */
  wantSync: boolean
  /** Layers that are in the store, kept until no fetch from before relies on them. */
  readonly stored: { readonly layer: number; readonly fence: number }[]
  /** Applied index that the store holds, per group, as of the last batch; and whether it is a whole state. */
  readonly flushed: Map<GroupId, { readonly applied: Index; readonly whole: boolean }>
  /** Groups that wrote since the last batch. */
  readonly dirty: Set<Group>
  /** Groups of the first map that are still loading; see foundings.ts. */
  founding: readonly Group[]
  /** Called when the next synced batch is done. */
  afterSync: ((turn: Turn) => void)[]
}

interface Batch {
  readonly id: number
  /** 0: there was nothing to write, only to sync. */
  readonly layer: number
  readonly writes: Iterable<StoreWrite>
  readonly bytes: number
  readonly sync: boolean
  /** Applied index of each group that wrote, as of this batch. */
  readonly applied: ReadonlyMap<GroupId, Index>
  /** Groups that were between two commands, so that the store holds a whole state of them. */
  readonly whole: ReadonlySet<GroupId>
  readonly afterSync: readonly ((turn: Turn) => void)[]
}

export const createFlushing = (): Flushing => ({
  queue: [],
  out: null,
  lastAt: 0,
  budgetDue: 0,
  purgeDue: 0,
  wantSync: false,
  stored: [],
  flushed: new Map(),
  dirty: new Set(),
  founding: [],
  afterSync: [],
})

/** Cuts a batch when enough has gathered (so that none takes long to cut), and hands the oldest to the store. */
export function driveFlush(turn: Turn): void {
  const { flushing, overlay, options } = turn.state
  dropStored(turn)
  if (holdForFoundings(turn.state)) {
    flushing.lastAt = turn.now
    return
  }
  noticeLongLogs(turn)
  const { flushBytes, flushRows } = options.limits
  const isLarge = overlay.activeBytes >= flushBytes || overlay.active.size >= flushRows
  if (isLarge || flushing.wantSync) cutBatch(turn)
  if (flushing.out !== null) return
  const due = turn.now - flushing.lastAt >= options.limits.flushAfterMs
  if (flushing.queue.length === 0 && due && overlay.activeBytes > 0) cutBatch(turn)
  const next = flushing.queue.shift()
  if (next === undefined) return
  flushing.out = next
  flushing.lastAt = turn.now
  turn.out.store = {
    id: next.id,
    writes: next.writes,
    bytes: next.bytes,
    sync: next.sync,
    proven: isProven(turn.state),
  }
  turn.state.counters.flushes++
}

/** Thousands of groups may have written since the last batch, so many are checked once in a heartbeat and not in every turn. */
function noticeLongLogs(turn: Turn): void {
  const { flushing, options } = turn.state
  if (flushing.dirty.size >= options.limits.sharedBeatGroupsMin) {
    if (turn.now < flushing.purgeDue) return
    flushing.purgeDue = turn.now + options.heartbeatMs
  }
  for (const group of flushing.dirty)
    if (wantsPurge(turn, group) && !awaitsSync(flushing, group)) flushing.wantSync = true
}

/** Rows that are looked through at a start, and found whole, or replaced. Until then the next start has to look as well. */
const isProven = ({ storeInDoubt, groups }: NodeState): boolean =>
  !storeInDoubt ||
  [...groups.values()].every(
    ({ raft, machine, quarantined }) => raft !== null && !machine.installing && quarantined === null,
  )

function cutBatch(turn: Turn): void {
  const { state } = turn
  const { flushing } = state
  const layer = overlayFreeze(state.overlay)
  const groups = [...flushing.dirty]
  flushing.queue.push({
    id: takeId(state),
    layer: layer?.id ?? 0,
    writes: layer?.writes ?? [],
    bytes: layer?.bytes ?? 0,
    sync: flushing.wantSync,
    applied: new Map(groups.map(group => [group.id, group.machine.applied])),
    whole: new Set(groups.filter(isWhole).map(group => group.id)),
    afterSync: flushing.wantSync ? flushing.afterSync : [],
  })
  flushing.dirty.clear()
  if (flushing.wantSync) flushing.afterSync = []
  flushing.wantSync = false
}

/** The store holds a state between two commands, with nothing of a third. */
export const isWhole = (group: Group): boolean =>
  !group.machine.installing && (group.machine.shard === null || group.machine.shard.applying === 0)

export function stored(turn: Turn, id: number): void {
  const { state } = turn
  const { flushing } = state
  const done = flushing.out
  if (done === null || done.id !== id) return
  flushing.out = null
  if (done.layer !== 0) flushing.stored.push({ layer: done.layer, fence: state.nextId })
  for (const [groupId, applied] of done.applied) {
    const group = state.groups.get(groupId)
    if (group === undefined) continue
    flushing.flushed.set(groupId, { applied, whole: done.whole.has(groupId) })
    if (!done.sync || group.machine.installing) continue
    group.durableApplied = Math.max(group.durableApplied, applied)
    purge(turn, group)
  }
  for (const act of done.afterSync) act(turn)
}

/** Runs `act` once everything that is in the overlay now is on disk. */
export function afterNextSync(turn: Turn, act: (turn: Turn) => void): void {
  turn.state.flushing.wantSync = true
  turn.state.flushing.afterSync.push(act)
}

function dropStored(turn: Turn): void {
  const { flushing, overlay } = turn.state
  if (flushing.stored.length === 0) return
  const oldest = Math.min(oldestHold(turn), oldestScan(turn.state))
  const held = flushing.stored.findIndex(({ fence }) => fence > oldest)
  const free = flushing.stored.splice(0, held < 0 ? flushing.stored.length : held)
  if (free.length === 0) return
  const wasFull = overlayBytes(overlay) > turn.state.options.limits.overlayBytesMax
  for (const { layer } of free) overlayDrop(overlay, layer)
  resumeBulkWrites(turn)
  // Applying may have waited for room in the overlay, and there is some only now.
  const crowded = isCrowded(turn.state)
  const woken = [...turn.state.groups.values()].filter(
    group => group.raft !== null && !(crowded && isIdle(group)),
  )
  // The first may take all of that room, so the one that has waited longest goes first.
  if (wasFull) woken.sort((a, b) => a.applying.since - b.applying.since)
  for (const group of woken) turn.touched.add(group)
}

/**
 * The oldest fetch whose pages a batch of entries is still working through. Without the layers since then, each of its entries would
 * scan again by itself. That only costs time, so it gives way where memory is short or the batch has to wait.
 */
function oldestScan({ groups, overlay, options }: NodeState): number {
  if (2 * overlayBytes(overlay) > options.limits.overlayBytesMax) return Infinity
  let oldest = Infinity
  for (const group of groups.values()) {
    const { at, batch, scannedAt, lacksRightSince } = group.applying
    if (at < batch.length && lacksRightSince === null && group.quarantined === null && isWhole(group))
      oldest = Math.min(oldest, scannedAt)
  }
  return oldest
}

/** Its log is purged when that batch is stored. Until then it looks too long in every turn, and each would ask for another sync. */
const awaitsSync = ({ out, queue }: Flushing, { id }: Group): boolean =>
  [out, ...queue].some(batch => batch !== null && batch.sync && batch.applied.has(id))

import {
  compactPhysically,
  countAhead,
  hasPhysicalCompaction,
  hasRowsToRemove,
  isAllCounted,
  overlayBytes,
  reclaimable,
  type Machine,
  type Overlay,
  type Step,
} from '@kvorum/machine'
import { encodeReply } from '@kvorum/model'
import { answerCall, type Call } from '../calls/calls.js'
import { removableUpTo, type KeptHistory } from '../reads/keptHistory.js'
import { hasState } from '../state/groupMachine.js'
import { termOf } from '../state/headers.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { runTask } from '../store/tasks.js'
import { driveReclaim } from './alarms.js'
import { nextPace, type Pace } from './compactionPace.js'

/**
 * Removing compacted history from the store, page by page, in the background, in one pass for all shards of the node. It
 * yields to everything else: one page at a time, and none while the overlay is half full. Heavy writes keep it that full for as
 * long as they last, so they have to share the room.
 */
export interface CompactionPass {
  busy: boolean
  /** Shards that have something to remove. */
  readonly groups: Set<Group>
  /** Of the latest page, or of the first one while it waits. Null between two compactions. */
  pace: Pace | null
}

export const createCompactionPass = (): CompactionPass => ({
  busy: false,
  groups: new Set(),
  pace: null,
})

export interface Compacting {
  /** Clients that asked to be answered when it is really gone. */
  waiting: { readonly call: Call; readonly revision: number }[]
  kept: readonly KeptHistory[]
}

export const createCompacting = (): Compacting => ({ waiting: [], kept: [] })

/** When the group is settled. */
export function noticeCompaction(turn: Turn, group: Group): void {
  const shard = usableShard(group)
  if (shard === null) return
  // Whoever waits for the rows to be gone waits for the room as well.
  if (!hasPhysicalCompaction(shard)) {
    if (reclaimable(shard) === null) answerWaiting(turn, group)
  } else if (hasWork(group, shard)) turn.state.compactionPass.groups.add(group)
}

const hasWork = (group: Group, shard: Machine): boolean =>
  hasRowsToRemove(shard, removableUpTo(group, shard)) || mustCountAhead(group, shard)

/** Rows that are kept for a reader do not count against the quota. */
const mustCountAhead = (group: Group, shard: Machine): boolean =>
  removableUpTo(group, shard) < shard.compactRevision && !isAllCounted(shard)

const usableShard = (group: Group): Machine | null => (hasState(group) ? group.machine.shard : null)

/** Begins the next page, if there is one and it may begin. */
export function driveCompactionPass(turn: Turn): void {
  const { compactionPass: pass, overlay, options } = turn.state
  if (pass.busy || pass.groups.size === 0) return
  const pace = nextPace(turn, pass.pace)
  if (overlayBytes(overlay) * 2 > options.limits.overlayBytesMax && !pace.isOvertaken) {
    pass.pace ??= pace
    return
  }
  const groups = stillCompacting(turn.state)
  pass.pace = groups.size === 0 ? null : pace
  if (groups.size === 0) return
  const ids = [...groups.values()].map(({ id }) => id)
  pass.busy = true
  runTask(turn, {
    group: ids[0]!,
    groups: ids,
    view: null,
    step: nextPage(groups, overlay, pace.rows),
    done: (later, written) => {
      pass.busy = false
      for (const shard of written) pageRemoved(later, groups.get(shard)!, shard)
    },
    failed: later => {
      pass.busy = false
      // A damaged row ends the page, which some of the shards may have finished.
      for (const [shard, group] of groups) if (usableShard(group) === shard) pageRemoved(later, group, shard)
    },
    holdsLayers: true,
  })
}

function nextPage(groups: ReadonlyMap<Machine, Group>, overlay: Overlay, rows: number): Step<Machine[]> {
  const shards = [...groups.keys()]
  const counting = shards.filter(shard => mustCountAhead(groups.get(shard)!, shard))
  if (counting.length > 0) return countAhead(counting, overlay)
  return compactPhysically(shards, overlay, shard => removableUpTo(groups.get(shard)!, shard), rows)
}

/** Those that are done, put off, damaged or gone leave the pass. */
function stillCompacting({ compactionPass: pass, groups }: NodeState): Map<Machine, Group> {
  const found = new Map<Machine, Group>()
  for (const group of pass.groups) {
    const shard = groups.get(group.id) === group ? usableShard(group) : null
    if (shard !== null && hasWork(group, shard)) found.set(shard, group)
    else pass.groups.delete(group)
  }
  return found
}

function pageRemoved(turn: Turn, group: Group, shard: Machine): void {
  turn.state.flushing.dirty.add(group)
  if (hasPhysicalCompaction(shard) && reclaimable(shard) === null) return
  driveReclaim(turn, group)
  turn.touched.add(group)
}

function answerWaiting(turn: Turn, group: Group): void {
  const { waiting } = group.compacting
  if (waiting.length === 0) return
  group.compacting.waiting = []
  for (const { call, revision } of waiting) {
    answerCall(turn, call, { revision, term: termOf(turn.state, group) }, encodeReply({ kind: 'done' }))
  }
}

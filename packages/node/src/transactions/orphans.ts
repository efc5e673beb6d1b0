import {
  encodeShardCommand,
  type GroupId,
  type Incarnation,
  type Millis,
  type TransactionId,
} from '@kvorum/model'
import { orphanAsks, type DecisionRecord, type Prepared } from '@kvorum/placement'
import { isLost, lostPeerWait } from '../consensus/lostLeaders.js'
import { leads } from '../state/membership.js'
import { firstIdOf } from '../state/startIds.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { askShard, endedIn } from './asking.js'
import type { Watched } from './orphanState.js'

/**
 * A coordinator may die at any step. The leader of a shard whose locks have been there for too long asks the primary
 * what became of the transaction, which is aborted if it is not decided; and the leader of a primary whose record has
 * been there for too long brings the transaction to its end. What both do twice, or a coordinator that was only slow
 * does as well, has no effect. A coordinator that has started again since goes on with nothing: that is known at once.
 * One whose connections have closed gets only the time to reconnect.
 */
/** A coordinator that lives needs a few rounds among the shards. */
const HELD_MS = 1_000
/** For a coordinator that can be heard. Under load these rounds take longer, and every abort would add to the load. */
const HELD_FOR_LIVING_MS = 3_000
const RECORD_MS = 3_000

/** The least sequence of each coordinator's present start, as far as it has said hello. */
function presentStarts({ identity, peers }: NodeState): ReadonlyMap<Incarnation, number> {
  const starts = new Map([[identity.incarnation, firstIdOf(identity.boot)]])
  for (const { record } of peers.values()) {
    if (record !== null) starts.set(record.incarnation, firstIdOf(record.boot))
  }
  return starts
}

function isHeard({ state: { identity, peers }, now }: Turn, coordinator: Incarnation): boolean {
  if (coordinator === identity.incarnation) return true
  return [...peers.values()].some(
    ({ record, heardAt }) => record?.incarnation === coordinator && now - heardAt < HELD_MS / 2,
  )
}

/** Members whose connections have closed, and that have had their time to reconnect. */
function deadCoordinators({ state, now }: Turn): Incarnation[] {
  const dead: Incarnation[] = []
  for (const peer of state.peers.values()) {
    if (peer.record !== null && isLost(state, peer) && now - peer.way.lostAt > lostPeerWait(state))
      dead.push(peer.record.incarnation)
  }
  return dead
}

/** Called from time to time. */
export function driveOrphans(turn: Turn, group: Group): void {
  const { orphans } = group
  const { prepared, records } = group.machine.revisions.transactions
  if (!leads(group) || (prepared.length === 0 && records.length === 0)) {
    // Clearing allocates, even if the map is empty.
    if (orphans.held.size > 0) orphans.held.clear()
    if (orphans.records.size > 0) orphans.records.clear()
    return
  }
  const starts = presentStarts(turn.state)
  const isGone = ({ coordinator, sequence }: TransactionId): boolean =>
    sequence < (starts.get(coordinator) ?? 0)
  const dead = deadCoordinators(turn)
  const isHeldTooLong = (id: TransactionId, ms: Millis): boolean =>
    isGone(id) ||
    dead.includes(id.coordinator) ||
    (ms >= HELD_MS && (ms >= HELD_FOR_LIVING_MS || !isHeard(turn, id.coordinator)))
  const isKeptTooLong = (id: TransactionId, ms: Millis): boolean => isGone(id) || ms >= RECORD_MS
  watch(turn, orphans.held, prepared, isHeldTooLong, (held, watched) =>
    askPrimary(turn, group, held, watched),
  )
  watch(turn, orphans.records, records, isKeptTooLong, (record, watched) =>
    finishRecord(turn, group, record, watched),
  )
}

function watch<Item extends { readonly id: TransactionId }>(
  { now }: Turn,
  known: Map<TransactionId, Watched>,
  items: readonly Item[],
  isOverdue: (id: TransactionId, ms: Millis) => boolean,
  act: (item: Item, watched: Watched) => void,
): void {
  const ids = new Set(items.map(({ id }) => id))
  for (const id of known.keys()) if (!ids.has(id)) known.delete(id)
  for (const item of items) {
    const watched = known.get(item.id) ?? { since: now, busy: false, telling: null }
    known.set(item.id, watched)
    if (!watched.busy && isOverdue(item.id, now - watched.since)) {
      watched.busy = true
      act(item, watched)
    }
  }
}

/** The record that stands is the answer; where there is none any more, nothing was committed. */
function askPrimary(turn: Turn, group: Group, { id, primary }: Prepared, watched: Watched): void {
  const ask = encodeShardCommand({ kind: 'decide', id, outcome: orphanAsks() })
  askShard(turn, primary, ask, (later, result) => {
    const reply = endedIn(result)
    if (reply === null || primary === group.id) {
      watched.busy = false
      return
    }
    const outcome = reply.outcome ?? orphanAsks()
    askShard(later, group.id, encodeShardCommand({ kind: 'end', id, outcome }), () => {
      watched.busy = false
    })
  })
}

/** Tells everybody, then forgets. Who has ended its part stays told: no round has to reach all of them at once. */
function finishRecord(turn: Turn, group: Group, record: DecisionRecord, watched: Watched): void {
  const { id, outcome, participants, heirs } = record
  watched.telling ??= { told: new Set(), untold: new Set() }
  const { told, untold } = watched.telling
  told.add(group.id)
  for (const other of [...participants, ...heirs]) if (!told.has(other)) untold.add(other)
  const command = encodeShardCommand({ kind: 'end', id, outcome })
  const forget = (later: Turn): void => {
    const done = encodeShardCommand({ kind: 'forget', id })
    askShard(later, group.id, done, () => {
      watched.busy = false
    })
  }
  const tell = (now: Turn, to: GroupId): void => {
    askShard(now, to, command, (later, result) => {
      const reply = endedIn(result)
      if (reply === null) {
        // Another round, after a while.
        watched.since = later.now
        watched.busy = false
        return
      }
      told.add(to)
      untold.delete(to)
      for (const heir of reply.heirs) {
        if (told.has(heir) || untold.has(heir)) continue
        untold.add(heir)
        tell(later, heir)
      }
      if (untold.size === 0) forget(later)
    })
  }
  if (untold.size === 0) forget(turn)
  for (const to of [...untold]) tell(turn, to)
}

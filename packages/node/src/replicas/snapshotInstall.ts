import {
  ALL_KEYS,
  type GroupId,
  type KeyRange,
  rangeCovers,
  type LogBase,
  type Millis,
  type NodeId,
  type ReplicaId,
  type SnapshotMeta,
  type StoreRow,
  toKeyString,
} from '@kvorum/model'
import {
  beginInstall as markInstalling,
  checkRow,
  CorruptRecordError,
  finishInstall as unmarkInstalling,
  overlayPut,
  unmarkRetired,
} from '@kvorum/machine'
import { loadMetaKeys, MERGES_FROM_LEVEL, operationOn } from '@kvorum/placement'
import { encodeConfig } from '@kvorum/raft'
import { failCall } from '../calls/calls.js'
import { mapApplied } from '../calls/routing.js'
import { stepGroup } from '../consensus/consensus.js'
import { isPromised } from '../consensus/withheld.js'
import { rosterApplied } from '../members/roster.js'
import { takeReads } from '../reads/reads.js'
import { resetApplying } from '../state/applying.js'
import { forgetState, hasState, keepFoundings, loadGroup } from '../state/groupMachine.js'
import { isArriving, leaderNode, metaOf, nodeOfReplica } from '../state/membership.js'
import { hurryDuties, note, sendTo, takeId, type Group, type NodeState, type Turn } from '../state/state.js'
import type { Parcel } from '../state/types.js'
import { noteBulkWrite } from '../store/bulkWrites.js'
import { clearRows } from '../store/clearRows.js'
import { afterNextSync, isWhole } from '../store/flush.js'
import { dropTasks, runTask, whenRoom } from '../store/tasks.js'
import { restartWatchers, suspendWatchers } from '../watch/watchers.js'
import { isTaken, keysToClear, mayClaimMore, reclaimRange } from './claims.js'
import { beginLag } from './lagging.js'
import { installs } from './replicaRecords.js'

/**
 * Replacing a shard's state by a snapshot, in persisted steps: mark the shard as half-installed, clear its old
 * rows in pages, pull and write the new ones, take the mark away, sync, load. After a crash in the middle the
 * mark is still there, and raft asks for a snapshot again. Meanwhile the replica votes by its log and serves
 * nothing.
 */
export interface Installing {
  readonly from: NodeId
  /** Numbers this attempt; answers to an older one are ignored. */
  readonly pull: number
  phase: 'clearing' | 'pulling' | 'syncing'
  stream: number
  /** The chunk that is wanted next. */
  chunk: number
  meta: SnapshotMeta | null
  /** Of the meta group, whose state is replaced in one step: it is a few megabytes at most, and has no mark. */
  readonly rows: StoreRow[]
  /** The next pull waits for room in the overlay. */
  awaitsRoom: boolean
  /** A pull is out. */
  asked: boolean
  askedAt: number
  lastHeardAt: number
}

/** A pull without an answer is repeated: the sender may not have known this start of ours when it came. */
const REPEAT_MS = 1_000

export interface SnapshotOffer {
  readonly from: ReplicaId
  readonly base: LogBase
}

export function beginInstall(turn: Turn, group: Group, offer: SnapshotOffer): void {
  const from = nodeOfReplica(group, offer.from)
  if (from === null || group.installing !== null || group.repairs.givenUp) return
  if (isPromised(turn.state, group)) return
  const { quarantined, rangeLost } = group
  const hasAllVersions = hasState(group) || (quarantined === null && group.cleared !== null)
  if (!reclaimRange(turn.state, group)) return
  group.range &&= keysToClear(turn.state, group.range, group.id)
  group.mayHaveRows = true
  // The damaged row may have been this mark, which clearing leaves alone.
  if (rangeLost) overlayPut(turn.state.overlay, unmarkRetired(group.id))
  const why = quarantined === null ? 'is behind the purged log, or has no data' : 'is damaged'
  note(turn, 'info', `Installing a snapshot: this replica ${why}`, {
    group: group.id,
    index: offer.base.index,
  })
  turn.state.replicas.installing.add(group)
  group.installing = {
    from,
    pull: takeId(turn.state),
    phase: 'clearing',
    stream: 0,
    chunk: 0,
    meta: null,
    rows: [],
    awaitsRoom: false,
    asked: false,
    askedAt: 0,
    lastHeardAt: turn.now,
  }
  // From here on nothing is read from the old rows, and whoever asks is sent on to the others.
  group.quarantined = null
  suspendWatchers(turn, group)
  dropTasks(turn, group.id)
  for (const call of takeReads(group)) turn.routing.push(call)
  const { installing } = group
  // The meta group's map may be newer than what its shards' logs have made of it here.
  if (group.machine.kind === 'meta') keepFoundings(turn.state)
  group.reads.seen = Math.max(group.reads.seen, group.machine.shard?.revision ?? 0)
  forgetState(group.machine)
  resetApplying(group.applying)
  stepGroup(turn, group, { kind: 'stateLost' })
  clearOldRows(turn, group, installing, hasAllVersions)
}

const NO_BYTES = new Uint8Array(0)

/** Of all keys that this replica has, or may have, rows of. */
function clearOldRows(turn: Turn, group: Group, installing: Installing, hasAllVersions: boolean): void {
  const { range, id } = group
  const config = group.raft?.configs[0]?.config
  if (range !== null) {
    // Without its rows the replica would not know after a restart whom its log speaks of, but where that log changes it.
    const known = config === undefined ? NO_BYTES : encodeConfig(config)
    for (const row of markInstalling({ group: id, range }, known, turn.state.options.checksum))
      overlayPut(turn.state.overlay, row)
  }
  // Rows are cleared as the store lists them: what earlier entries, or an earlier attempt, left in front of it
  // has to be in it first.
  afterNextSync(turn, later => {
    if (group.installing === installing) clearKeys(later, group, installing, hasAllVersions)
  })
}

/** The map says who has what the shard has no more: those who watch it here have to be told. */
const isMapped = ({ shards }: NodeState, id: GroupId, range: KeyRange): boolean =>
  shards.shards.every(shard => shard.group !== id || rangeCovers(range, shard.range))

/**
 * The snapshot may be from before a merge that the map already has. Its sender may need this replica to find out that the
 * merge is committed. Watchers wait until the replica has all keys.
 */
function mayPrecedeMerge(state: NodeState, id: GroupId): boolean {
  const meta = metaOf(state)
  return meta !== null && meta.level >= MERGES_FROM_LEVEL && operationOn(meta, id) === undefined
}

/**
 * The snapshot says which keys it is of. They may be more than this replica had: then what lies there is cleared first,
 * and the chunk asked for again. And another replica of this node may still have some of them, when a split has been
 * applied here and not there, or there and not here: then the snapshot waits until one comes that fits.
 */
function fitsHere(turn: Turn, group: Group, installing: Installing, meta: SnapshotMeta): boolean {
  if (group.range === null) return true
  const range = meta.range ?? ALL_KEYS
  const isKnown = isMapped(turn.state, group.id, range) || mayPrecedeMerge(turn.state, group.id)
  if (isTaken(turn.state, range, group.id) || !isKnown) {
    giveUp(turn, group)
    return false
  }
  if (rangeCovers(group.range, range)) return true
  if (!mayClaimMore(turn.state)) {
    giveUp(turn, group)
    return false
  }
  group.range = range
  installing.phase = 'clearing'
  installing.asked = false
  // Its own rows are gone, and whoever had the other keys has deleted theirs.
  clearOldRows(turn, group, installing, true)
  return false
}

function clearKeys(turn: Turn, group: Group, installing: Installing, hasAllVersions: boolean): void {
  const pull = (later: Turn): void => {
    installing.phase = 'pulling'
    driveInstall(later, group)
  }
  const { range } = group
  if (range === null || range === group.cleared) {
    pull(turn)
    return
  }
  group.cleared = null
  clearRows(turn, {
    group: group.id,
    range,
    hasAllVersions,
    goesOn: () => group.installing === installing,
    cleared: later => {
      installing.lastHeardAt = later.now
    },
    done: later => {
      group.cleared = range
      pull(later)
    },
  })
}

/** Asks for the next chunk when there is room for it, and gives up on a silent sender. */
export function driveInstall(turn: Turn, group: Group): void {
  const { installing } = group
  if (installing?.phase !== 'pulling' || installing.awaitsRoom) return
  if (!installing.asked) {
    pullWhenRoom(turn, group, installing)
    return
  }
  if (turn.now - installing.askedAt > REPEAT_MS) sendPull(turn, group, installing)
  if (turn.now - installing.lastHeardAt > patienceMs(turn.state, group, installing)) giveUp(turn, group)
}

function pullWhenRoom(turn: Turn, group: Group, installing: Installing): void {
  installing.awaitsRoom = true
  whenRoom(turn, later => {
    if (group.installing !== installing) return
    installing.awaitsRoom = false
    installing.asked = true
    installing.lastHeardAt = later.now
    sendPull(later, group, installing)
  })
}

function sendPull(turn: Turn, group: Group, installing: Installing): void {
  const { from, pull, stream, chunk } = installing
  installing.askedAt = turn.now
  sendTo(turn, from, { kind: 'snapshotPull', group: group.id, pull, stream, chunk })
}

/** Starting over is costly, so a sender gets much time. Not so one that is unreachable and has a successor. */
function patienceMs({ peers, options }: NodeState, group: Group, { from }: Installing): Millis {
  const isReplaced = (leaderNode(group) ?? from) !== from && peers.get(from)?.connected !== true
  return Math.min(options.limits.snapshotSilenceMs, isReplaced ? options.electionTimeoutMs : Infinity)
}

/** Raft asks its leader for another snapshot; until then the shard stays half-installed. */
export function giveUp(turn: Turn, group: Group): void {
  group.installing = null
  stepGroup(turn, group, { kind: 'stateLost' })
}

export function receiveChunk(
  turn: Turn,
  from: NodeId,
  chunk: Extract<Parcel, { kind: 'snapshotChunk' }>,
): void {
  const group = installs(turn.state).find(candidate => candidate.installing?.pull === chunk.pull)
  const installing = group?.installing
  if (group === undefined || installing === null || installing === undefined) return
  if (from !== installing.from || !installing.asked || installing.phase !== 'pulling') return
  if (chunk.meta === null) {
    giveUp(turn, group)
    return
  }
  if (chunk.chunk !== installing.chunk) return
  if (!isSound(turn, group, from, chunk.rows)) return
  if (chunk.chunk === 0 && !fitsHere(turn, group, installing, chunk.meta)) return
  group.cleared = null
  installing.asked = false
  installing.chunk++
  installing.stream = chunk.stream
  installing.meta = chunk.meta
  installing.lastHeardAt = turn.now
  if (group.machine.kind === 'meta') installing.rows.push(...chunk.rows)
  else writeRows(turn.state, chunk.rows)
  if (!chunk.done) {
    driveInstall(turn, group)
    return
  }
  installing.phase = 'syncing'
  if (group.machine.kind === 'meta') {
    replaceMeta(turn, group, installing, chunk.meta)
    return
  }
  for (const row of unmarkInstalling(group.id)) overlayPut(turn.state.overlay, row)
  afterNextSync(turn, later => loadInstalled(later, group, installing, chunk.meta!))
}

function writeRows(state: NodeState, rows: readonly StoreRow[]): void {
  for (const row of rows) overlayPut(state.overlay, row)
  noteBulkWrite(state)
}

/** A sender may not know that its own rows are damaged. */
function isSound(turn: Turn, group: Group, from: NodeId, rows: readonly StoreRow[]): boolean {
  if (group.machine.kind === 'meta') return true
  try {
    for (const row of rows) checkRow(turn.state.options.checksum, row)
    return true
  } catch (error) {
    if (!(error instanceof CorruptRecordError)) throw error
    const facts = { group: group.id, member: from.toString(16), problem: error.message }
    note(turn, 'error', 'Rejected a snapshot from a member: it has a damaged row', facts)
    giveUp(turn, group)
    return false
  }
}

/**
 * A turn's rows reach the store in one batch, so a crash finds the old state or the new one. Nothing of the old one is
 * still in front of the store: it was synced before the first pull.
 */
function replaceMeta(turn: Turn, group: Group, installing: Installing, meta: SnapshotMeta): void {
  runTask(turn, {
    group: group.id,
    view: null,
    step: loadMetaKeys(),
    done: (later, keys) => {
      if (group.installing !== installing) return
      const stays = new Set(installing.rows.map(({ key }) => toKeyString(key)))
      for (const key of keys)
        if (!stays.has(toKeyString(key))) overlayPut(later.state.overlay, { key, value: null })
      for (const row of installing.rows) overlayPut(later.state.overlay, row)
      afterNextSync(later, synced => loadInstalled(synced, group, installing, meta))
    },
    failed: later => giveUp(later, group),
    holdsLayers: false,
  })
}

function loadInstalled(turn: Turn, group: Group, installing: Installing, meta: SnapshotMeta): void {
  if (group.installing !== installing) return
  runTask(turn, {
    group: group.id,
    view: null,
    step: loadGroup(turn.state, group, {
      nodes: [],
      metaConfig: meta.config,
      shards: [],
      joined: null,
    }),
    done: later => installed(later, group, meta),
    failed: later => giveUp(later, group),
    holdsLayers: false,
  })
}

function installed(turn: Turn, group: Group, meta: SnapshotMeta): void {
  const { machine } = group
  if (machine.kind === 'shard') beginLag(turn, group, isArriving(turn.state, group) ? 'move' : 'snapshot')
  group.installing = null
  group.quarantined = null
  group.awaitsRightHalf = machine.kind === 'shard'
  group.withheld.since = null
  machine.installing = false
  machine.config ??= { index: meta.index, value: meta.config }
  group.durableApplied = machine.applied
  // All of it is in the store, though no batch of this group's may follow for long.
  turn.state.flushing.flushed.set(group.id, { applied: machine.applied, whole: isWhole(group) })
  turn.state.counters.snapshotsInstalled++
  // Another one may be waiting for its place.
  hurryDuties(turn)
  if (machine.meta !== null) {
    mapApplied(turn.state, machine.meta.shards)
    rosterApplied(turn, machine.meta)
  }
  for (const [index, { call }] of group.proposals.entries()) {
    if (index > machine.applied) continue
    group.proposals.delete(index)
    failCall(turn, call, 'timeoutLeaderFailure', 'unknown')
  }
  stepGroup(turn, group, {
    kind: 'installed',
    base: { index: machine.applied, term: machine.appliedTerm },
    config: machine.config.value,
  })
  restartWatchers(turn, group)
  note(turn, 'info', 'Snapshot installed', { group: group.id, index: machine.applied })
}

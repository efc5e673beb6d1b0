import {
  ALL_KEYS,
  isAllKeys,
  isSameRange,
  type NodeId,
  type ReplicaId,
  type SnapshotMeta,
  type StoreAnswer,
  type StoreNeed,
  type StoreRow,
  type StoreScan,
} from '@kvorum/model'
import {
  beginWalk,
  checkRow,
  inSnapshot,
  isWalked,
  loadMachine,
  plainWalk,
  snapshotScans,
  walkOn,
  type ShardWalk,
} from '@kvorum/machine'
import { decodeMetaRow, META_ROW, META_ROWS } from '@kvorum/placement'
import { decodeConfig } from '@kvorum/raft'
import { stepGroup } from '../consensus/consensus.js'
import { isUnchecked } from '../state/checking.js'
import { nodeOfReplica } from '../state/membership.js'
import { note, sendTo, takeId, type Group, type Turn } from '../state/state.js'
import type { Parcel } from '../state/types.js'
import { runTask } from '../store/tasks.js'

/**
 * Sending a shard's state. Raft offers, the follower pulls: every pull is answered with one chunk, so the
 * receiver sets the pace. The rows come from a view of the store between two batches; the applied index lies in the same
 * rows. The leader goes on appending meanwhile. A long command may be half written there: the receiver then begins as if
 * it had restarted in the middle of it. Waiting for its end could be for ever, as the end may need the receiver's vote.
 */
export interface SnapshotStream {
  readonly id: number
  readonly group: Group
  readonly replica: ReplicaId
  readonly node: NodeId
  /** Null until the first pull could be served. */
  source: Source | null
  /** All of it was sent, and raft told. What was sent last is still here for whoever asks for it again. */
  sent: boolean
  /** A pull that waits until the store is not writing. */
  waiting: { readonly pull: number } | null
  busy: boolean
  /** The follower's newest attempt that was served. Its numbers only grow, also over restarts. */
  pull: number
  lastPullAt: number
}

interface Source {
  readonly view: number
  readonly meta: SnapshotMeta
  walk: ShardWalk
  /** Whether it belongs to the state. A row that is damaged is sent to nobody: it throws. */
  readonly keeps: (row: StoreRow) => boolean
  /** The chunk sent last, for a pull whose answer was lost; null before the first. */
  last: { readonly chunk: number; readonly rows: readonly StoreRow[]; readonly done: boolean } | null
}

/** A follower that does not pull for this long is given up; raft offers again. */
const IDLE_MS = 10_000

/** A chunk is sent as it is after this long. A follower that hears nothing for ten seconds starts over, and would do so for ever. */
const READ_MS = 500

export function beginStream(turn: Turn, group: Group, replica: ReplicaId): void {
  const node = nodeOfReplica(group, replica)
  if (node === null) return
  if (isUnchecked(group)) {
    stepGroup(turn, group, { kind: 'snapshotSent', to: replica, ok: false })
    return
  }
  for (const stream of turn.state.streams.values()) {
    if (stream.group === group && stream.replica === replica) closeStream(turn, stream)
  }
  const id = takeId(turn.state)
  turn.state.streams.set(id, {
    id,
    group,
    replica,
    node,
    source: null,
    sent: false,
    waiting: null,
    busy: false,
    pull: 0,
    lastPullAt: turn.now,
  })
  note(turn, 'info', 'Sending a snapshot to a follower that is behind the purged log', {
    group: group.id,
    member: node.toString(16),
  })
}

/** `streamId` 0 asks for the stream that was offered last. */
export function receivePull(
  turn: Turn,
  from: NodeId,
  group: Group,
  { pull, stream: streamId, chunk }: Extract<Parcel, { kind: 'snapshotPull' }>,
): void {
  const found = [...turn.state.streams.values()].find(
    candidate =>
      candidate.group === group && candidate.node === from && (streamId === 0 || candidate.id === streamId),
  )
  const isOld = found !== undefined && streamId === 0 && (isOfOtherKeys(found) || isAbandoned(found, pull))
  // Raft orders another one.
  if (isOld) failStream(turn, found)
  const stream = isOld ? undefined : found
  if (stream === undefined || !fits(stream, streamId, chunk)) {
    sendTo(turn, from, {
      kind: 'snapshotChunk',
      pull,
      stream: streamId,
      chunk,
      meta: null,
      rows: [],
      done: false,
    })
    return
  }
  stream.pull = Math.max(stream.pull, pull)
  stream.lastPullAt = turn.now
  if (stream.busy) return
  if (stream.source === null) {
    stream.waiting = { pull }
    openSources(turn)
  } else {
    answerPull(turn, stream, stream.source, pull, chunk)
  }
}

/** Whoever knows of the split or the merge already gives such a snapshot up, and would be offered it for ever. */
function isOfOtherKeys({ source, group, busy }: SnapshotStream): boolean {
  const now = group.range
  if (busy || source === null || now === null) return false
  return !isSameRange(now, source.meta.range ?? ALL_KEYS)
}

/** The follower has started over, and the stream is too far along to serve it from the start. */
function isAbandoned(stream: SnapshotStream, pull: number): boolean {
  return !stream.busy && pull > stream.pull && !fits(stream, 0, 0)
}

/** A stream is opened once; its first chunk may be asked for again by whoever has not heard its number. */
function fits({ source }: SnapshotStream, streamId: number, chunk: number): boolean {
  if (streamId !== 0) return source !== null
  return source === null || (chunk === 0 && (source.last === null || source.last.chunk === 0))
}

function answerPull(turn: Turn, stream: SnapshotStream, source: Source, pull: number, chunk: number): void {
  const next = source.last === null ? 0 : source.last.chunk + 1
  if (chunk === next && !stream.sent) readAndSend(turn, stream, source, pull)
  else if (source.last !== null && chunk === source.last.chunk) sendChunk(turn, stream, source, pull)
}

/** Opens the views of streams that wait, if the store is not writing right now. */
export function openSources(turn: Turn): void {
  const { state } = turn
  if (state.flushing.out !== null || state.flushing.queue.length > 0) return
  for (const stream of state.streams.values()) {
    const { waiting, group } = stream
    if (waiting === null || !state.flushing.flushed.has(group.id)) continue
    stream.waiting = null
    stream.busy = true
    const view = takeId(state)
    const failed = (later: Turn): void => {
      later.out.closeViews.push(view)
      failStream(later, stream)
    }
    runTask(turn, {
      group: group.id,
      view,
      keepsView: true,
      step: openSource(turn.state.options.checksum, group, view),
      done: (later, source) => {
        stream.busy = false
        if (!later.state.streams.has(stream.id) || source === null) {
          failed(later)
          return
        }
        stream.source = source
        readAndSend(later, stream, source, waiting.pull)
      },
      failed,
      holdsLayers: false,
    })
  }
}

function* openSource(
  checksum: Turn['state']['options']['checksum'],
  group: Group,
  view: number,
): Generator<StoreNeed, Source | null, StoreAnswer> {
  if (group.machine.kind === 'meta') {
    const { values } = yield { gets: [META_ROW], scans: [] }
    const row = values[0] ?? null
    if (row === null) return null
    const { applied, appliedTerm, config } = decodeMetaRow(row)
    const meta = {
      group: group.id,
      index: applied,
      term: appliedTerm,
      config: config.length > 0 ? decodeConfig(config) : group.machine.config!.value,
    }
    return { view, meta, walk: plainWalk([META_SCAN]), keeps: () => true, last: null }
  }
  const range = group.range ?? ALL_KEYS
  const machine = yield* loadMachine({ group: group.id, range, checksum })
  if (machine === null || machine.installing) return null
  const meta = {
    group: group.id,
    index: machine.applied,
    term: machine.appliedTerm,
    config: machine.config.length > 0 ? decodeConfig(machine.config) : group.machine.config!.value,
    ...(isAllKeys(machine.range) ? {} : { range: machine.range }),
  }
  const keeps = (row: StoreRow): boolean => {
    if (!inSnapshot(machine, row.key)) return false
    checkRow(checksum, row)
    return true
  }
  return { view, meta, walk: beginWalk(machine, snapshotScans(machine), true), keeps, last: null }
}

/** How many rows it gives at a time is said where it is used. */
const META_SCAN: StoreScan = { ...META_ROWS, reverse: false, values: true, rowsMax: 1, bytesMax: 1 }

function readAndSend(turn: Turn, stream: SnapshotStream, source: Source, pull: number): void {
  const { state } = turn
  const deadline = turn.now + READ_MS
  let isLate = false
  stream.busy = true
  runTask(turn, {
    group: stream.group.id,
    view: source.view,
    keepsView: true,
    step: readChunk(source, turn.state.options, () => isLate),
    fetched: later => {
      isLate = later.now > deadline
    },
    done: (later, rows) => {
      stream.busy = false
      const chunk = source.last === null ? 0 : source.last.chunk + 1
      source.last = { chunk, rows, done: isWalked(source.walk) }
      sendChunk(later, stream, source, pull)
    },
    failed: later => failStream(later, stream),
    // Another fetch would open the closed view again.
    isOver: () => !state.streams.has(stream.id),
    holdsLayers: false,
  })
}

function sendChunk(turn: Turn, stream: SnapshotStream, source: Source, pull: number): void {
  const { last, meta } = source
  if (last === null) return
  sendTo(turn, stream.node, { kind: 'snapshotChunk', pull, stream: stream.id, meta, ...last })
  if (!last.done || stream.sent) return
  stream.sent = true
  turn.out.closeViews.push(source.view)
  turn.state.counters.snapshotsSent++
  stepGroup(turn, stream.group, { kind: 'snapshotSent', to: stream.replica, ok: true })
}

/** The next rows of the stream. */
function* readChunk(
  source: Source,
  { checksum, limits }: Turn['state']['options'],
  isLate: () => boolean,
): Generator<StoreNeed, StoreRow[], StoreAnswer> {
  const rows: StoreRow[] = []
  let bytesMax = limits.snapshotChunkBytes
  while (!isWalked(source.walk) && bytesMax > 0 && !isLate()) {
    const page = yield* walkOn(source.walk, checksum, { rowsMax: limits.snapshotPageRowsMax, bytesMax })
    for (const row of page.rows) if (source.keeps(row)) rows.push(row)
    bytesMax -= page.cost
    if (isWalked(source.walk)) source.walk = plainWalk(source.walk.shared)
  }
  return rows
}

function failStream(turn: Turn, stream: SnapshotStream): void {
  if (!turn.state.streams.has(stream.id)) return
  closeStream(turn, stream)
  stepGroup(turn, stream.group, { kind: 'snapshotSent', to: stream.replica, ok: false })
}

function closeStream(turn: Turn, stream: SnapshotStream): void {
  turn.state.streams.delete(stream.id)
  if (stream.source !== null && !stream.sent) turn.out.closeViews.push(stream.source.view)
}

export function expireStreams(turn: Turn): void {
  for (const stream of [...turn.state.streams.values()]) {
    if (stream.busy || turn.now - stream.lastPullAt <= IDLE_MS) continue
    if (stream.sent) closeStream(turn, stream)
    else failStream(turn, stream)
  }
}

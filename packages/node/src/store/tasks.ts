import { CorruptRecordError, NEED_ROOM, userKeyOf } from '@kvorum/machine'
import { META_GROUP, rangeContains, type GroupId, type StoreAnswer, type StoreNeed } from '@kvorum/model'
import { takeId, type Turn } from '../state/state.js'
import type { FetchOrder } from '../state/types.js'
import { mayWriteBulk, noteBulkWrite } from './bulkWrites.js'
import { quarantine } from './quarantine.js'

/**
 * Work that reads the store: it runs until it needs rows, orders them, and goes on in the turn that brings
 * them. One view serves all fetches of a piece of work, so a long read sees one moment.
 */
export interface Work<Value> {
  readonly group: GroupId
  /** Where it reads the rows of several: all of them, `group` too. */
  readonly groups?: readonly GroupId[]
  readonly view: number | null
  readonly step: Generator<StoreNeed, Value, StoreAnswer>
  readonly done: (turn: Turn, value: Value) => void
  /** The work ends without a value: its group was quarantined, or its state replaced. */
  readonly failed: (turn: Turn) => void
  /** Orders a fetch, now or later. Absent: now. */
  readonly order?: (turn: Turn, fetch: FetchOrder) => void
  /** Sees the rows of every fetch before the work does, and before `isOver` is asked. */
  readonly fetched?: (turn: Turn, answer: StoreAnswer) => void
  /** Called whenever the work begins to wait, for rows or for room in the overlay. */
  readonly paused?: (turn: Turn) => void
  /** Whether nobody wants its value any more: then it ends at the next rows, as if it had failed. */
  readonly isOver?: () => boolean
  /** Overlay layers that were there when a fetch was ordered stay until it is answered. */
  readonly holdsLayers: boolean
  /** The view outlives this piece of work; its owner closes it. */
  readonly keepsView?: boolean
}

/** Work that waits for rows, whatever its value will be. */
export interface Task {
  readonly groups: readonly GroupId[]
  readonly holdsLayers: boolean
  readonly resume: (turn: Turn, answer: StoreAnswer) => void
  readonly drop: (turn: Turn) => void
}

export function runTask<Value>(turn: Turn, work: Work<Value>): void {
  // The first call of `next` takes no value.
  resume(turn, work, undefined as never)
}

/** Work on what is in memory already: it only pauses, and goes on whatever becomes of the groups. */
export function runInMemory<Value>(
  turn: Turn,
  work: Required<Pick<Work<Value>, 'step' | 'done' | 'isOver'>>,
): void {
  runTask(turn, { group: META_GROUP, groups: [], view: null, failed: () => {}, holdsLayers: false, ...work })
}

/** Runs `act` as soon as bulk work may write, which may be now. */
export function whenRoom(turn: Turn, act: (turn: Turn) => void): void {
  runInMemory(turn, { step: askForRoom(), done: act, isOver: () => false })
}

function* askForRoom(): Generator<StoreNeed, void, StoreAnswer> {
  yield NEED_ROOM
}

export function fetched(turn: Turn, id: number, answer: StoreAnswer): void {
  const task = turn.state.tasks.get(id)
  if (task === undefined) return
  turn.state.tasks.delete(id)
  task.resume(turn, answer)
}

function resume<Value>(turn: Turn, work: Work<Value>, answer: StoreAnswer): void {
  if (work.isOver?.() === true) {
    drop(turn, work)
    return
  }
  let result: IteratorResult<StoreNeed, Value>
  try {
    result = work.step.next(answer)
  } catch (error) {
    if (!(error instanceof CorruptRecordError)) throw error
    drop(turn, work)
    for (const id of damagedGroups(turn, work, error)) {
      const group = turn.state.groups.get(id)
      if (group !== undefined) quarantine(turn, group, error.message)
    }
    return
  }
  if (result.done === true) {
    closeView(turn, work)
    work.done(turn, result.value)
    return
  }
  if (result.value === NEED_ROOM) awaitRoom(turn, work)
  else awaitRows(turn, work, result.value)
}

const NO_ROWS: StoreAnswer = { values: [], pages: [] }

function awaitRows<Value>(turn: Turn, work: Work<Value>, need: StoreNeed): void {
  const id = addTask(turn, work, work.holdsLayers, (later, rows) => {
    work.fetched?.(later, rows)
    resume(later, work, rows)
  })
  const fetch = { id, need, view: work.view }
  if (work.order === undefined) turn.out.fetch.push(fetch)
  else work.order(turn, fetch)
  work.paused?.(turn)
}

/** While it waits, it holds no layers: it waits for them to go. */
function awaitRoom<Value>(turn: Turn, work: Work<Value>): void {
  if (mayWriteBulk(turn.state)) {
    noteBulkWrite(turn.state)
    resume(turn, work, NO_ROWS)
    return
  }
  turn.state.bulkWrites.waiting.push(addTask(turn, work, false, later => awaitRoom(later, work)))
  work.paused?.(turn)
}

function addTask<Value>(
  { state }: Turn,
  work: Work<Value>,
  holdsLayers: boolean,
  next: Task['resume'],
): number {
  const id = takeId(state)
  const groups = work.groups ?? [work.group]
  state.tasks.set(id, { groups, holdsLayers, resume: next, drop: later => drop(later, work) })
  return id
}

/** Whose row it is; of a row that does not say, anybody's who is being read. */
function damagedGroups<Value>(
  turn: Turn,
  { group, groups }: Work<Value>,
  { rowKey }: CorruptRecordError,
): readonly GroupId[] {
  if (groups === undefined) return [group]
  const key = userKeyOf(rowKey)
  const owner = groups.find(id => {
    const range = turn.state.groups.get(id)?.range ?? null
    return key !== null && range !== null && rangeContains(range, key)
  })
  return owner === undefined ? groups : [owner]
}

function drop<Value>(turn: Turn, work: Work<Value>): void {
  closeView(turn, work)
  work.failed(turn)
}

function closeView<Value>(turn: Turn, work: Work<Value>): void {
  if (work.view !== null && work.keepsView !== true) turn.out.closeViews.push(work.view)
}

/** Ends the work that waits for this fetch, if it has not ended yet. */
export function dropTask(turn: Turn, id: number): void {
  const task = turn.state.tasks.get(id)
  turn.state.tasks.delete(id)
  task?.drop(turn)
}

/** The group's data was replaced or is no longer trusted: its work ends without answers from it. */
export function dropTasks(turn: Turn, group: GroupId): void {
  const { tasks } = turn.state
  const ofGroup = tasks.entries().filter(([, task]) => task.groups.includes(group))
  if (ofGroup.length === 0) return
  for (const [id] of ofGroup.sort(([a], [b]) => a - b)) dropTask(turn, id)
  // Work that fails may begin other work.
  dropTasks(turn, group)
}

/** The oldest fetch that still relies on the overlay layers of its time; Infinity when none does. */
export function oldestHold(turn: Turn): number {
  let oldest = Infinity
  for (const [id, task] of turn.state.tasks.entries()) if (task.holdsLayers && id < oldest) oldest = id
  return oldest
}

import {
  createOverlay,
  createReader,
  loadMachine,
  loadOldVersions,
  nextChanges,
  nextOldVersions,
  openChanges,
  openOldVersions,
  overlaySnapshot,
  type Machine,
  type NumberedChange,
  type OldVersion,
  type Reader,
  type Step,
} from '@kvorum/machine'
import {
  ALL_KEYS,
  assert,
  equalBytes,
  HeldStateLost,
  isAllKeys,
  type GroupId,
  type KeyRange,
  type KeyValue,
  type Revision,
  type StoreAnswer,
  type StoreNeed,
} from '@kvorum/model'
import { rowsElsewhere, type Asking } from '@kvorum/node'
import { loadMetaState } from '@kvorum/placement'
import { checksum } from '../node/storedState.js'
import type { Held } from '../node/storeJobs.js'

/** The keys of a snapshot file. */
export interface Backup {
  readonly revision: Revision
  readonly compactRevision: Revision
  /** Written before the compact revision, and still visible at it. One may be there twice. */
  readonly old: KeyValue[]
  readonly changes: NumberedChange[]
}

type Run = <Value>(step: Step<Value>) => Asking<Value>

interface Source {
  readonly machine: Machine
  readonly run: Run
}

/**
 * Reads a held state in the steps of server/src/snapshot/build.ts, and gives up in the same cases. That code cannot run here,
 * because it awaits files.
 */
export function* readBackup(held: Held): Asking<Backup> {
  const shards = yield* openShards(held)
  const first = shards[0]!
  const compactRevision = Math.max(...shards.map(({ machine }) => machine.compactRevision))
  if (held.revision === null ? !isAllKeys(first.machine.range) : compactRevision > held.revision)
    throw new HeldStateLost('the state was split or compacted meanwhile')
  const revision = held.revision ?? first.machine.revision
  const backup: Backup = { revision, compactRevision, old: [], changes: [] }
  const together = { machine: { ...first.machine, range: ALL_KEYS }, run: first.run }
  for (const { machine, run } of held.shards === null ? [together] : shards) {
    const reader = createReader({ ...machine, compactRevision }, overlaySnapshot(createOverlay()), revision)
    yield* run(readVersions(reader, backup))
  }
  return backup
}

function* openShards(held: Held): Asking<Source[]> {
  // eslint-disable-next-line require-yield -- a view answers at once
  const here = runOn(function* (need) {
    return held.fetch(need)
  })
  const shards: Source[] = []
  if (held.shards === null) {
    const meta = yield* here(loadMetaState())
    for (const shard of meta!.shards.shards) shards.push(yield* open(shard, here, true))
    return shards
  }
  for (const part of held.shards)
    shards.push(yield* open(part, part.here ? here : runOn(rowsElsewhere(part)), part.here))
  if (!coverAllKeys(shards.map(({ machine }) => machine.range)))
    throw new HeldStateLost('a shard was split or merged')
  return shards
}

function* open(
  { group, range }: { group: GroupId; range: KeyRange },
  run: Run,
  isHere: boolean,
): Asking<Source> {
  const machine = yield* run(loadMachine({ group, range, checksum }))
  if (machine === null || machine.installing) throw new HeldStateLost(`shard ${group} is gone`)
  assert(!isHere || machine.applying === 0, () => 'the held state has whole shards')
  return { machine, run }
}

const coverAllKeys = (ranges: readonly KeyRange[]): boolean =>
  ranges.at(-1)!.end === null &&
  ranges.every(({ start }, at) => {
    const expected = at === 0 ? ALL_KEYS.start : ranges[at - 1]!.end
    return expected !== null && equalBytes(start, expected)
  })

const runOn = (fetch: (need: StoreNeed) => Asking<StoreAnswer>): Run =>
  function* (step) {
    let state = step.next()
    while (state.done !== true) state = step.next(yield* fetch(state.value))
    return state.value
  }

function* readVersions(reader: Reader, backup: Backup): Step<void> {
  const named: OldVersion[] = []
  const old = openOldVersions(reader)
  for (let page = yield* nextOldVersions(old); page !== null; page = yield* nextOldVersions(old))
    named.push(...page)
  backup.old.push(...(yield* loadOldVersions(reader, named)))
  const changes = openChanges(reader)
  for (let page = yield* nextChanges(changes); page !== null; page = yield* nextChanges(changes))
    backup.changes.push(...page)
}

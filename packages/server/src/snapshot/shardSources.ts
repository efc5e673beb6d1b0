import { crc32 } from 'node:zlib'
import {
  ALL_KEYS,
  assert,
  compareBytes,
  HeldStateLost,
  type HeldState,
  type KeyRange,
  type KeyValue,
  type Revision,
  type StoreAnswer,
  type StoreNeed,
} from '@kvorum/model'
import {
  loadMachine,
  loadOldVersions,
  type Machine,
  type OldVersion,
  type Reader,
  type Step,
} from '@kvorum/machine'
import type { MetaState } from '@kvorum/placement'

/** Carries out work that reads rows. Rejects where they cannot be had, or when nobody waits any more. */
export type RunStep = <Value>(step: Step<Value>) => Promise<Value>

/** A shard of a held state, here or elsewhere, with the way to its rows. */
export interface OpenShard {
  readonly machine: Machine
  /** Shards that are read from the same store, up to the same revision, may share one. */
  readonly run: RunStep
  /** Later changes in its range are not its own; absent: all are. */
  readonly upTo?: Revision
}

export interface ShardReader {
  readonly reader: Reader
  readonly run: RunStep
}

export const runOn =
  (fetch: (need: StoreNeed) => Promise<StoreAnswer>, signal?: AbortSignal): RunStep =>
  async step => {
    let state = step.next()
    while (state.done !== true) {
      signal?.throwIfAborted()
      state = step.next(await fetch(state.value))
    }
    return state.value
  }

const checksum = (bytes: Uint8Array, seed?: number): number => crc32(bytes, seed)

/** All shards of the state, in the order of their keys, which they have all of. */
export async function openShards(
  held: HeldState,
  meta: Pick<MetaState, 'shards'>,
  run: RunStep,
  signal: AbortSignal,
): Promise<OpenShard[]> {
  const apart = held.shards
  if (apart === undefined) {
    const shards: OpenShard[] = []
    for (const shard of meta.shards.shards) {
      const machine = await run(loadMachine({ ...shard, checksum }))
      if (machine === null || machine.installing)
        throw new HeldStateLost(`shard ${shard.group} was split off or merged meanwhile`)
      assert(machine.applying === 0, () => 'the held state has whole shards')
      shards.push({ machine, run })
    }
    return shards
  }
  const shards: OpenShard[] = []
  for (const shard of apart) {
    const { group, range, here } = shard
    const runThere = here ? run : runOn(need => shard.fetch(need), signal)
    const machine = await runThere(loadMachine({ group, range, checksum }))
    if (machine === null || machine.installing)
      throw new HeldStateLost(`shard ${group} is not there any more`)
    assert(!here || machine.applying === 0, () => 'the held state has whole shards')
    shards.push({ machine, run: runThere })
  }
  checkWhole(shards.map(({ machine }) => machine.range))
  return shards
}

/** What has been cut while it was held, here or there, is not all there. */
function checkWhole(ranges: readonly KeyRange[]): void {
  let at: Uint8Array | null = ALL_KEYS.start
  for (const { start, end } of ranges) {
    if (at === null || compareBytes(start, at) !== 0)
      throw new HeldStateLost('a shard was split or merged meanwhile')
    at = end
  }
  if (at !== null) throw new HeldStateLost('a shard was split or merged meanwhile')
}

/** The versions that are named, of whichever shard, in their order. The readers are in the order of their keys. */
export async function loadEach(
  readers: readonly ShardReader[],
  named: readonly OldVersion[],
): Promise<KeyValue[]> {
  const [first] = readers
  if (readers.length === 1 && first !== undefined) return first.run(loadOldVersions(first.reader, named))
  const byRun = new Map<RunStep, { reader: Reader; own: OldVersion[] }>()
  for (const old of named) {
    const { reader, run } = readerOf(readers, old.key)
    const others = byRun.get(run)
    if (others === undefined) byRun.set(run, { reader, own: [old] })
    else others.own.push(old)
  }
  const loaded = new Map<OldVersion, KeyValue>()
  await Promise.all(
    [...byRun].map(async ([run, { reader, own }]) => {
      const versions = await run(loadOldVersions(reader, own))
      own.forEach((old, at) => loaded.set(old, versions[at]!))
    }),
  )
  return named.map(old => loaded.get(old)!)
}

/** The one that has the key, if any has. */
export function readerOf(readers: readonly ShardReader[], key: Uint8Array): ShardReader {
  let low = 0
  for (let high = readers.length - 1; low < high;) {
    const middle = (low + high + 1) >> 1
    if (compareBytes(readers[middle]!.reader.range.start, key) <= 0) low = middle
    else high = middle - 1
  }
  return readers[low]!
}

import { crc32 } from 'node:zlib'
import { equalBytes, type KeyRange, type StoreAnswer, type StoreNeed } from '@kvorum/model'
import { stopRows } from '@kvorum/machine'
import type { StorePort } from '@kvorum/node'
import { META_ROW } from '@kvorum/placement'
import type { StateEngine, ViewId } from '@kvorum/storage'
import type { DiskRoom } from './diskRoom.js'
import type { MetaChecksum } from './metaChecksum.js'
import { firstCause, isDamage } from './stateStore.js'
import type { StoreReserve } from './storeReserve.js'

const EVERYTHING: KeyRange = { start: Buffer.of(), end: Buffer.alloc(16, 0xff) }
/** The size on disk is looked at no more often than this. */
const SIZE_EVERY_MS = 2_000

export interface StoreState {
  /** The number of this start, where the store may say that it wrote last only when the rows are proven; null: it says so. */
  readonly unproven: number | null
  /** Called before anybody else hears that a read or a write failed by damage. */
  readonly damaged: (problem: string) => void
  readonly closing: () => void
  readonly reserve: StoreReserve
  readonly metaChecksum: MetaChecksum
}

/** The state store as a node's port. */
export function storePort(
  engine: StateEngine,
  room: DiskRoom,
  { unproven, damaged, closing, reserve, metaChecksum }: StoreState,
): StorePort {
  const tell = (error: unknown): never => {
    if (isDamage(error)) damaged(firstCause(error))
    throw error
  }
  /** For a snapshot, which would pass damage on to another member or into a backup. */
  const fetchMeta = async (need: StoreNeed, view: ViewId): Promise<StoreAnswer> => {
    const answer = engine.fetch(need, view)
    // Whoever asked may give up, and close the view.
    const verified = metaChecksum
      .verify(rows => engine.fetch(rows, view))
      .catch((error: unknown) => {
        if (isDamage(error)) throw error
      })
    return (await Promise.all([answer, verified]))[0]
  }
  let start = unproven
  let hasStopRows = false
  let bytes = 0
  let lookedAt = 0
  let closed = false
  return {
    batch: async (writes, { bytes: size, sync, proven }) => {
      await room.wait(size)
      if (proven && start !== null) {
        await engine.begin(start).catch(tell)
        start = null
      }
      // With the first batch, so that a store that has never had one is still empty.
      const all = hasStopRows ? writes : followedBy(writes, stopRows(crc32))
      hasStopRows = true
      await engine.batch(metaChecksum.covering(all), { sync }).catch(tell)
      await reserve.follow(size)
    },
    fetch: (need, view) =>
      (view !== null && asksForMeta(need)
        ? fetchMeta(need, view)
        : engine.fetch(need, view ?? undefined)
      ).catch(tell),
    fetchNow: need => {
      try {
        return engine.fetchNow(need)
      } catch (error) {
        return tell(error)
      }
    },
    openView: () => engine.openView(),
    closeView: view => engine.closeView(view),
    diskBytes: () => {
      if (!closed && Date.now() - lookedAt > SIZE_EVERY_MS) {
        lookedAt = Date.now()
        engine.approximateBytes(EVERYTHING).then(
          size => (bytes = size),
          () => undefined,
        )
      }
      return bytes
    },
    close: () => {
      closed = true
      closing()
      room.close()
      return engine.close()
    },
  }
}

const asksForMeta = ({ gets }: StoreNeed): boolean => gets.length === 1 && equalBytes(gets[0]!, META_ROW)

function* followedBy<Item>(first: Iterable<Item>, second: Iterable<Item>): Iterable<Item> {
  yield* first
  yield* second
}

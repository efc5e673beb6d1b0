import { assert } from '@kvorum/model'
import type { Entry, GroupId, Index } from '@kvorum/model'
import { runStep } from '@kvorum/machine'
import { mendLogs, type PersistOrder } from '@kvorum/node'
import {
  abandon,
  confirm,
  decodeEntries,
  isNoSpace,
  locate,
  planBatch,
  planCover,
  planDelete,
  planDrawReserve,
  planMove,
  planPurge,
  planRestoreReserve,
  type DiskOp,
  type LogBatch,
  type LogState,
  type MemoryDisk,
  type MemoryEngine,
  type ReadEntries,
  type Recovered,
} from '@kvorum/storage'
import type { DiskJob } from './diskQueue.js'
import { checksum } from './storedState.js'

type Work<Value> = Generator<DiskOp, Value, void>

/** What has to be free for writes of clients to be taken. */
const CLIENT_ROOM_BYTES = 1_000

/**
 * One life's log: what the server's log port and the log store do with the planners, as jobs of a DiskQueue.
 */
export class LogJobs {
  readonly log: LogState
  readonly #disk: MemoryDisk

  constructor(log: LogState, disk: MemoryDisk) {
    this.log = log
    this.#disk = disk
  }

  *append(order: PersistOrder, done: (written: boolean) => void): DiskJob {
    const { groups, peers, admitted, level } = order
    const batch: LogBatch = { groups, peers, level, ...(admitted ? { admitted: true } : {}) }
    for (;;) {
      if (yield* this.write(() => planBatch(this.log, batch))) return done(true)
      if (!(yield* this.#draw()) || !order.essential) return done(false)
    }
  }

  *hasRoom(done: (enough: boolean) => void): DiskJob {
    const free = this.#disk.freeBytes >= CLIENT_ROOM_BYTES
    done(free && (yield* this.write(() => planRestoreReserve(this.log))))
  }

  *boot(batch: LogBatch, done: (written: boolean) => void): DiskJob {
    yield* this.write(() => planRestoreReserve(this.log))
    for (;;) {
      if (yield* this.write(() => planBatch(this.log, batch))) return done(true)
      if (!(yield* this.#draw())) return done(false)
    }
  }

  *cover(): DiskJob {
    yield* this.write(() => planCover(this.log))
  }

  *purge(): DiskJob {
    while (!(yield* this.#purgeAll()) && (yield* this.#draw()));
  }

  /** False: the disk was full. */
  *#purgeAll(): Work<boolean> {
    for (;;) {
      const step = planPurge(this.log)
      if (step === null) return true
      if (step.kind === 'delete') {
        if (!(yield* this.write(() => planDelete(this.log, step.below)))) return false
        continue
      }
      const read: ReadEntries[] = []
      for (const { group, from, to } of step.stretches) {
        const found = this.read(group, from, to, Infinity)
        if (!found.ok) break
        read.push({ group, entries: found.entries })
      }
      if (!(yield* this.write(() => planMove(this.log, read)))) return false
      if (read.length < step.stretches.length) return true
    }
  }

  *#draw(): Work<boolean> {
    if (this.log.reserve === 0) return false
    yield* this.write(() => planDrawReserve(this.log))
    return true
  }

  read(
    group: GroupId,
    from: Index,
    to: Index,
    bytesMax: number,
  ): { ok: true; entries: readonly Entry[] } | { ok: false; damage: string } {
    const located = locate(this.log, group, from, to, bytesMax)
    if (located === null) return { ok: true, entries: [] }
    const bytes = located.reads.map(({ file, offset, length }) => this.#disk.readSync(file, offset, length))
    return decodeEntries(this.log, located, bytes)
  }

  *write(plan: () => readonly DiskOp[] | null): Work<boolean> {
    const ops = plan()
    if (ops === null) return true
    try {
      for (const op of ops) yield op
    } catch (error) {
      if (!isNoSpace(error)) throw error
      abandon(this.log)
      return false
    }
    confirm(this.log)
    assert(this.log.planned === null, () => 'a confirmed plan is gone')
    return true
  }
}

export function* repair(ops: Iterable<Parameters<MemoryDisk['runSync']>[0][number]>): DiskJob {
  for (const op of ops) yield op
}

/** What mends a log that damage took something of; empty where nothing does, or need. */
export const mendingOf = (recovered: Recovered, engine: MemoryEngine): PersistOrder['groups'] =>
  recovered.kind === 'recovered' ? runStep(mendLogs(recovered, checksum), need => engine.fetchSync(need)) : []

import type { GroupId, Index } from '@kvorum/model'
import { DiskError, isNoSpace } from './disk.js'
import type { Disk, DiskFile, DiskOp } from './disk.js'
import { RECORD_HEADER_BYTES } from './log/format.js'
import type { LogIdentity } from './log/format.js'
import { planBatch, planCover } from './log/plan.js'
import type { LogBatch } from './log/plan.js'
import { closeSegment, planDelete, planMove, planPurge, planRewrite, releaseTo } from './log/purge.js'
import type { PurgeStep, ReadEntries, Stretch } from './log/purge.js'
import { decodeEntries, locate } from './log/read.js'
import type { DecodedEntries, Located } from './log/read.js'
import { recoverAsync } from './log/recover.js'
import type { Expected } from './log/directory.js'
import type { Recovered, RecoverOptions } from './log/recover.js'
import type { Found } from './log/recoveryTable.js'
import { planDrawReserve, planRestoreReserve } from './log/reserve.js'
import { createLog, logBytes } from './log/state.js'
import type { LogOptions, LogState } from './log/state.js'
import { abandon, confirm } from './log/write.js'
import { OneAtATime } from './oneAtATime.js'

/** 'noSpace': nothing of it counts, and it may be tried again. Any other failure rejects and ends the store. */
export type Written = 'written' | 'noSpace'

export interface Purged {
  readonly written: Written
  /** A group whose entries are damaged: what was to be deleted stays. */
  readonly damaged: GroupId | null
}

/**
 * The log in production: the planners, run on a disk. Writes go one after the other; reads go beside them.
 * A write that fails for another reason than space closes the store for good: after a failed sync nobody knows
 * what is on disk, and trying again would only make it look right.
 */
export class LogStore {
  readonly #disk: Disk
  readonly #log: LogState
  readonly #queue = new OneAtATime()
  #failure: unknown = null

  constructor(disk: Disk, log: LogState) {
    this.#disk = disk
    this.#log = log
  }

  /** Read-only to callers. */
  get log(): LogState {
    return this.#log
  }

  append(batch: LogBatch): Promise<Written> {
    return this.#write(() => planBatch(this.#log, batch))
  }

  /** To be called when the log has been idle for a moment. */
  cover(): Promise<Written> {
    return this.#write(() => planCover(this.#log))
  }

  releaseTo(group: GroupId, index: Index): void {
    releaseTo(this.#log, group, index)
  }

  /** Gives up some of the reserve; whether there was any. */
  async drawReserve(): Promise<boolean> {
    if (this.#log.reserve === 0) return false
    await this.#write(() => planDrawReserve(this.#log))
    return true
  }

  restoreReserve(): Promise<Written> {
    return this.#write(() => planRestoreReserve(this.#log))
  }

  /** Deletes what nobody needs. Stops early when a group's entries turn out damaged, and says which group. */
  purge(): Promise<Purged> {
    return this.#takeSteps(() => planPurge(this.#log))
  }

  /**
   * Writes everything once more as a log with these options writes it, and deletes what there was before. A log that has
   * a corrupt group stays as it is.
   */
  async rewrite(): Promise<Purged> {
    for (const { group, corrupt } of this.#log.groups.values())
      if (corrupt !== null) return { written: 'written', damaged: group }
    const below = closeSegment(this.#log)
    const written = await this.append({})
    if (written === 'noSpace') return { written, damaged: null }
    return this.#takeSteps(() => planRewrite(this.#log, below))
  }

  async #takeSteps(next: () => PurgeStep | null): Promise<Purged> {
    for (;;) {
      const step = next()
      if (step === null) return { written: 'written', damaged: null }
      if (step.kind === 'delete') {
        const written = await this.#write(() => planDelete(this.#log, step.below))
        if (written === 'noSpace') return { written, damaged: null }
        continue
      }
      const moved = await this.#move(step.stretches)
      if (moved.written === 'noSpace' || moved.damaged !== null) return moved
    }
  }

  /** Those before a damaged one are moved all the same, or every later purge would read them again. */
  async #move(stretches: readonly Stretch[]): Promise<Purged> {
    const read: ReadEntries[] = []
    for (const { group, from, to } of stretches) {
      const found = await this.readEntries(group, from, to, Number.POSITIVE_INFINITY)
      if (!found.ok) break
      read.push({ group, entries: found.entries })
    }
    const written = await this.#write(() => planMove(this.#log, read))
    return { written, damaged: stretches[read.length]?.group ?? null }
  }

  /** Durable entries `from` to `to`, both included; at most `bytesMax` bytes of them, one at least. */
  async readEntries(group: GroupId, from: Index, to: Index, bytesMax: number): Promise<DecodedEntries> {
    for (;;) {
      const located = locate(this.#log, group, from, to, bytesMax)
      if (located === null) return { ok: true, entries: [] }
      try {
        return decodeEntries(this.#log, located, await this.#readAll(located))
      } catch (error) {
        // A purge may have moved the entries and removed the file after they were located.
        if (!isGone(error) || sameFiles(located, locate(this.#log, group, from, to, bytesMax))) throw error
      }
    }
  }

  #readAll({ reads }: Located): Promise<Uint8Array[]> {
    return Promise.all(reads.map(({ file, offset, length }) => this.#disk.read(file, offset, length)))
  }

  get bytes(): number {
    return logBytes(this.#log)
  }

  async close(): Promise<void> {
    await this.#queue.idle()
    await this.#disk.close()
  }

  #write(plan: () => readonly DiskOp[] | null): Promise<Written> {
    return this.#queue.run(() => this.#run(plan))
  }

  async #run(plan: () => readonly DiskOp[] | null): Promise<Written> {
    if (this.#failure !== null) throw this.#failure
    const ops = plan()
    if (ops === null) return 'written'
    try {
      await this.#disk.run(ops)
    } catch (error) {
      if (isNoSpace(error)) {
        abandon(this.#log)
        return 'noSpace'
      }
      this.#failure = error
      throw error
    }
    confirm(this.#log)
    return 'written'
  }
}

const isGone = (error: unknown): boolean =>
  error instanceof DiskError && (error.code === 'ENOENT' || error.code === 'EBADF')

const sameFiles = (a: Located, b: Located | null): boolean =>
  b !== null && a.reads.every(({ file }, at) => b.reads[at]?.file === file)

/** What a directory is: a store that can go on, one to be made with `createStore`, or a reason not to open it. */
export type OpenedLog =
  | {
      readonly kind: 'recovered'
      readonly store: LogStore
      readonly recovered: Recovered & { kind: 'recovered' }
    }
  | { readonly kind: 'fresh' }
  | { readonly kind: 'refused'; readonly reason: string }

/** A log as it was before anybody made sure that no other process writes it. */
export interface Glance {
  readonly files: readonly DiskFile[]
  /** Null: it could not be read, perhaps because somebody is at work there. */
  readonly recovered: Recovered | null
  /** Why this release must leave the directory alone; null: nothing says so. */
  readonly later: string | null
}

/** Reads the log and changes nothing. */
export async function glanceAtLog(disk: Disk, options: RecoverOptions = {}): Promise<Glance> {
  const files = await disk.list()
  try {
    const recovered = await recoverAsync(files, disk.read.bind(disk), null, options)
    const isLater = recovered.kind === 'refused' && recovered.findings.some(({ found }) => LATER.has(found))
    return { files, recovered, later: isLater ? recovered.reason : null }
  } catch (error) {
    if (error instanceof DiskError) return { files, recovered: null, later: null }
    throw error
  }
}

const LATER: ReadonlySet<Found> = new Set(['unknownFormat', 'unknownKind', 'laterLevel'])

/** Reads the log of `disk`, unless it is as it was at the `glance`, and puts its end in order. */
export async function openLog(
  disk: Disk,
  expected: Expected,
  options: RecoverOptions = {},
  glance: Glance | null = null,
): Promise<OpenedLog> {
  const files = await disk.list()
  const known =
    expected === null && glance !== null && (await isCurrent(disk, files, glance)) ? glance.recovered : null
  const recovered = known ?? (await recoverAsync(files, disk.read.bind(disk), expected, options))
  if (recovered.kind === 'refused') return { kind: 'refused', reason: recovered.reason }
  await disk.run(recovered.repairs)
  if (recovered.kind === 'fresh') return { kind: 'fresh' }
  const store = new LogStore(disk, recovered.log)
  await store.restoreReserve()
  return { kind: 'recovered', store, recovered }
}

/** Whether nothing was written since. A write into padding leaves the sizes of the files as they were. */
async function isCurrent(disk: Disk, files: readonly DiskFile[], glance: Glance): Promise<boolean> {
  if (glance.recovered === null || JSON.stringify(files) !== JSON.stringify(glance.files)) return false
  for (const { found, decision, file, offset } of glance.recovered.findings) {
    if (decision === 'use' || found === 'foreignFile') continue
    // What looked like damage may have been a write that was under way.
    if (found !== 'padding') return false
    const next = await disk.read(file, offset, RECORD_HEADER_BYTES)
    if (next.some(byte => byte !== 0)) return false
  }
  return true
}

/** The store of a directory that `openLog` found fresh. */
export async function createStore(
  disk: Disk,
  identity: LogIdentity,
  options: Partial<LogOptions> = {},
): Promise<LogStore> {
  const store = new LogStore(disk, createLog(identity, options))
  await store.restoreReserve()
  return store
}

import { join } from 'node:path'
import { isError } from '@kvorum/model'
import {
  checkCluster,
  fileNameOf,
  firstTime,
  Folder,
  isFullDue,
  outdated,
  piecesIn,
  removePieces,
  Spread,
  takeMakingRoom,
  type Fetch,
  type Place,
} from '@kvorum/backup'
import type { Registry } from 'prom-client'
import type { BackupPlan } from '../config/backupFlags.js'
import type { ServerConfig } from '../config/config.js'
import type { Edge } from '../edge/edge.js'
import { BackupMetrics } from '../metrics/backups.js'
import { backupDisguise } from '../snapshot/disguise.js'
import { contentOf } from './transfers.js'
import { beUpToDate } from './upToDate.js'

const WEEK_MS = 604_800_000
/** After a start, others need the machine more. */
const FIRST_MS = 10_000
const AGAIN_MS = 60_000
/** A timer of more than 24 days would fire at once. */
const WAIT_MS_MAX = WEEK_MS

/** Backs up at regular intervals, counted from the last backup, whichever start of this member made it. */
export class ScheduledBackups {
  readonly #edge: Edge
  readonly #plan: BackupPlan
  readonly #place: Place
  readonly #keyFile: string
  readonly #gone = new AbortController()
  readonly #metrics: BackupMetrics
  /** Why a directory was left out of the last backup, which succeeded in the others. */
  #leftOut: string | null = null
  #timer: NodeJS.Timeout | undefined

  constructor(edge: Edge, { name, encryptionKeyFile }: ServerConfig, plan: BackupPlan, registry: Registry) {
    this.#edge = edge
    this.#plan = plan
    this.#keyFile = encryptionKeyFile
    const paths = plan.directories.map(path => join(path, name))
    const { parity } = plan
    const warn = (problem: string): void => {
      this.#leftOut = problem
      edge.logger.warn({}, problem)
    }
    this.#place =
      parity === 0 ? new Folder(paths[0]!) : new Spread(paths, { data: paths.length - parity, parity }, warn)
    this.#metrics = new BackupMetrics(registry, plan.everyMs)
    this.#in(Math.min(FIRST_MS, plan.everyMs))
  }

  close(): void {
    clearTimeout(this.#timer)
    this.#gone.abort()
  }

  #in(ms: number): void {
    this.#timer = setTimeout(() => {
      void this.#nextIn().then(next => {
        if (!this.#gone.signal.aborted) this.#in(Math.min(next, WAIT_MS_MAX))
      })
    }, ms)
    this.#timer.unref()
  }

  /** Backs up if it is time; how long until the next time. Never rejects. */
  async #nextIn(): Promise<number> {
    const { logger } = this.#edge
    try {
      const pieces = await piecesIn(this.#place, firstTime)
      const due = (pieces.at(-1)?.takenAt ?? 0) + this.#plan.everyMs - Date.now()
      this.#metrics.setLatest(pieces.at(-1)?.takenAt)
      if (due > 0 && due <= this.#plan.everyMs) {
        this.#setFailure(null)
        return due
      }
      // Otherwise a restored cluster would read all its data at each retry, only to be refused.
      checkCluster(this.#place, pieces.at(-1), this.#edge.node.cluster.toString(16))
      this.#leftOut = null
      const keepMs = this.#plan.keepMs > 0 ? this.#plan.keepMs : null
      const piece = await takeMakingRoom(
        {
          ...{ place: this.#place, now: Date.now, fetch: this.#fetch },
          warn: problem => logger.warn({}, problem),
          full: isFullDue(pieces, WEEK_MS, Date.now()),
          disguise: await backupDisguise(this.#keyFile),
        },
        keepMs,
      )
      this.#metrics.setLatest(piece.takenAt)
      logger.info({ file: fileNameOf(piece), revision: piece.revision, bytes: piece.bytes }, 'Backup made')
      if (keepMs !== null)
        await removePieces(this.#place, outdated(await piecesIn(this.#place, firstTime), keepMs, Date.now()))
      this.#setFailure(null)
      return this.#plan.everyMs
    } catch (error) {
      if (this.#gone.signal.aborted) return 0
      const reason = isError(error) ? error.message : String(error)
      this.#setFailure(reason)
      logger.warn({ reason }, 'The backup failed and will be retried')
      return Math.min(AGAIN_MS, this.#plan.everyMs)
    }
  }

  #setFailure(reason: string | null): void {
    this.#metrics.setFailing(reason !== null || this.#leftOut !== null)
    this.#edge.overview.setBackupState({ backupFailure: reason, backupLeftOut: this.#leftOut })
  }

  readonly #fetch: Fetch = async since => {
    const edge = this.#edge
    const upToDate = await beUpToDate(edge, this.#gone.signal)
    if (!upToDate.ok) throw new Error(`this member may lack the newest writes (${upToDate.error.code})`)
    const begun = await edge.transfers.begin(since, this.#gone.signal)
    if (!begun.ok) {
      if (begun.error.code === 'compacted') return 'compacted'
      throw new Error(`the data cannot be read (${begun.error.detail ?? begun.error.code})`)
    }
    const { file } = begun.value
    const { oldest, revision, whole, fingerprints, wholeBytes: bytes } = file
    return {
      // Each attempt makes a new file, so nothing of a failed one is worth keeping.
      ...{ file: '', since: oldest, revision, whole, fingerprints, bytes },
      cluster: edge.node.cluster.toString(16),
      times: await edge.clusterTimes.between(oldest, revision),
      blobs: contentOf(file),
      close: () => file.close(),
    }
  }
}

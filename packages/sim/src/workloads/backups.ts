import { CorruptRecordError } from '@kvorum/machine'
import { HeldStateLost, type ClientResult } from '@kvorum/model'
import type { Asking } from '@kvorum/node'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, type Micros } from '../determinism/schedule.js'
import { checkBackup } from '../invariants/backups.js'
import type { SimNode } from '../node/simNode.js'
import { readBackup, type Backup } from './readBackup.js'

const REQUEST_MS = 5_000
/** Between two requests. A slow reader meets more compactions, splits and new leaders. */
const PAUSES: readonly Micros[] = [10, MILLISECOND, 20 * MILLISECOND]

/** Makes backups at any member, and compares each with the ground truth. One may fail, but not be wrong. */
export class Backups {
  readonly #cluster: Cluster
  readonly #random: Random
  #stopped = false
  /** Under way. */
  busy = 0

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#random = cluster.random.stream('backups')
  }

  start(): void {
    const { plan, schedule, nodes } = this.#cluster
    const { backupEvery = 0 } = plan.swarm.workload
    if (backupEvery === 0) return
    schedule.after(this.#random.exponential(backupEvery), 'backup', () => {
      if (this.#stopped) return
      this.make(this.#random.pick(nodes), () => undefined)
      this.start()
    })
  }

  stop(): void {
    this.#stopped = true
  }

  make(node: SimNode, done: (isMade: boolean) => void): void {
    const { areas, coverage } = this.#cluster
    const truth = this.#cluster.truthOf(areas[0]!)
    const written = truth.revision
    const end = (isMade: boolean): void => {
      this.busy--
      coverage.mark(isMade ? 'backup made' : 'backup failed')
      done(isMade)
    }
    this.busy++
    node.holdState(held => {
      if (held === null) return end(false)
      this.#read(node, readBackup(held), backup => {
        held.close()
        if (backup === null) return end(false)
        // Before there is an oracle, a backup is as new as its member's replica.
        checkBackup(backup, truth, held.revision === null ? 0 : written)
        if (held.shards !== null) coverage.mark('backup from other members')
        if (held.shards !== null && truth.compacted > backup.compactRevision)
          coverage.mark('backup past a compaction')
        end(true)
      })
    })
  }

  #read(node: SimNode, reading: Asking<Backup>, done: (backup: Backup | null) => void): void {
    const { life } = node
    const pauseMax = this.#random.pick(PAUSES)
    const goOn = (result: ClientResult | 'lost' | null): void => {
      if (result === 'lost' || node.life !== life || node.status !== 'up') return done(null)
      const step = this.#next(reading, result)
      if (step === null || step.done === true) return done(step?.value ?? null)
      node.request(step.value, REQUEST_MS, answer => {
        this.#cluster.schedule.after(this.#random.int(1, pauseMax), 'backup page', () => goOn(answer))
      })
    }
    goOn(null)
  }

  /** Null: the reader has given up, for a reason that it may have. */
  #next(reading: Asking<Backup>, result: ClientResult | null): ReturnType<Asking<Backup>['next']> | null {
    try {
      return result === null ? reading.next() : reading.next(result)
    } catch (error) {
      if (error instanceof HeldStateLost) return null
      if (error instanceof CorruptRecordError && this.#cluster.nodes.some(node => node.everRotten))
        return null
      throw error
    }
  }
}

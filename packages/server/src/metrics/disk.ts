import { performance } from 'node:perf_hooks'
import type { Registry } from 'prom-client'
import type { LogPort, StorePort } from '@kvorum/node'
import { DOUBLING_BUCKETS, Durations } from './durations.js'
import { readMetric } from './readMetric.js'

/** How long the disk takes, under etcd's names. */
export interface DiskTimes {
  readonly log: (port: LogPort) => LogPort
  readonly store: (port: StorePort) => StorePort
  /** The latest writes to the log, in milliseconds of the monotonic clock. */
  readonly latestWrites: () => readonly DiskWrite[]
  /** How long the oldest work that is under way has taken so far; 0: there is none. */
  readonly longestMs: () => number
}

export function createDiskTimes(registry: Registry): DiskTimes {
  const histogram = (name: string, help: string): Durations => {
    const durations = new Durations(DOUBLING_BUCKETS)
    readMetric(registry, 'histogram', name, help, () =>
      Durations.samples([durations], name, {}, DOUBLING_BUCKETS),
    )
    return durations
  }
  const synced = histogram(
    'etcd_disk_wal_fsync_duration_seconds',
    'Latency of writing to the write-ahead log and syncing it, in seconds.',
  )
  const committed = histogram(
    'etcd_disk_backend_commit_duration_seconds',
    'Latency of writing a batch to the state store, in seconds.',
  )
  histogram(
    'etcd_debugging_snap_save_total_duration_seconds',
    'Always empty: the state store takes the place of saved snapshots.',
  )
  const work = new UnderWay()
  const writes: DiskWrite[] = []
  return {
    log: port => ({
      ...port,
      append: work.timed(
        order => port.append(order),
        write => {
          synced.observe(write.ms / 1000)
          if (writes.length === WRITES_MAX) writes.shift()
          writes.push(write)
        },
      ),
      cover: work.timed(() => port.cover()),
      close: work.timed(() => port.close()),
    }),
    store: port => ({
      ...port,
      batch: work.timed(
        (writes, options) => port.batch(writes, options),
        ({ ms }) => committed.observe(ms / 1000),
      ),
      close: work.timed(() => port.close()),
    }),
    latestWrites: () => writes,
    longestMs: () => work.longestMs(),
  }
}

export interface DiskWrite {
  readonly at: number
  readonly ms: number
}

const WRITES_MAX = 512

/** What the disk has been given and has not finished, in the order in which it was given. */
class UnderWay {
  /** When each began. */
  readonly #begun: number[] = []

  timed<Arguments extends readonly unknown[], Value>(
    act: (...given: Arguments) => Promise<Value>,
    ended: (took: DiskWrite) => void = () => {},
  ): (...given: Arguments) => Promise<Value> {
    return async (...given) => {
      const begun = performance.now()
      this.#begun.push(begun)
      try {
        return await act(...given)
      } finally {
        if (this.#begun.length === 1) this.#begun.pop()
        else this.#begun.splice(this.#begun.indexOf(begun), 1)
        ended({ at: begun, ms: performance.now() - begun })
      }
    }
  }

  longestMs(): number {
    return this.#begun.length === 0 ? 0 : performance.now() - this.#begun[0]!
  }
}

/** Nothing is measured. */
export const UNTIMED: DiskTimes = {
  log: port => port,
  store: port => port,
  latestWrites: () => [],
  longestMs: () => 0,
}

import { Queue, type Millis } from '@kvorum/model'

/** Reading ahead costs some 40 µs of CPU per get, so it does not pay off with the fastest disks. */
const SLOW_MS = 0.2
/** One get that was interrupted does not make the disk look slow. */
const SAMPLE_MS_MAX = 2
const SAMPLE_WEIGHT = 1 / 64
/** While the disk is slow, one get in so many still goes straight to it, to find out when that is over. */
const SAMPLE_EVERY = 32
const READS_MAX = 8
/** The size of the thread pool, unless UV_THREADPOOL_SIZE sets it. */
const DEFAULT_THREADS = 4

/** Leaves half of the thread pool free, because the syncs of the log need it too. */
function readsFor(poolSize: string | undefined): number {
  const threads = poolSize === undefined ? DEFAULT_THREADS : Number.parseInt(poolSize, 10)
  return threads >= 2 ? Math.min(threads >> 1, READS_MAX) : 1
}

/**
 * Gets read their blocks on the main thread, which is quickest while the tables are in the page cache. After a reboot, or with a store
 * that is larger than memory, each would hold up the whole node until the disk responds. So while gets are slow, the thread pool first
 * reads their blocks, several at a time. The gets then find them in the page cache.
 */
export class ReadAhead {
  #meanMs = 0
  #gets = 0
  #reads = 0
  readonly #readsMax: number
  readonly #waiting = new Queue<() => void>()

  /** `poolSize`: the value of UV_THREADPOOL_SIZE. */
  constructor(poolSize: string | undefined) {
    this.#readsMax = readsFor(poolSize)
  }

  get isNeeded(): boolean {
    return this.#meanMs > SLOW_MS
  }

  /** Of a get whose block was not read ahead. */
  took(ms: Millis): void {
    this.#meanMs += (Math.min(ms, SAMPLE_MS_MAX) - this.#meanMs) * SAMPLE_WEIGHT
  }

  /** Whether the next get goes without. */
  skipsNext(): boolean {
    this.#gets = (this.#gets + 1) % SAMPLE_EVERY
    return this.#gets === 0
  }

  /**
   * The reads of one fetch. Only a few of them queue at a time, so fetches take turns and a write's get does not wait for all gets of
   * a large batch. Never rejects: the get will meet the same error, and reports it.
   */
  async run(reads: readonly (() => Promise<void>)[]): Promise<void> {
    let next = 0
    const lane = async (): Promise<void> => {
      while (next < reads.length) await this.#inTurn(reads[next++]!)
    }
    await Promise.all(Array.from({ length: Math.min(reads.length, this.#readsMax) }, lane))
  }

  async #inTurn(read: () => Promise<void>): Promise<void> {
    if (this.#reads < this.#readsMax) this.#reads++
    else await new Promise<void>(resume => this.#waiting.push(resume))
    await read().catch(() => undefined)
    const next = this.#waiting.shift()
    if (next === null) this.#reads--
    else next()
  }
}

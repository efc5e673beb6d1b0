import { CALM_LINK, SECOND, type Micros, type Random } from '@kvorum/sim'
import type { Cluster } from './cluster.js'
import type { Faults } from './faults.js'

/**
 * Random faults, derived from the seed. Times are in simulated seconds. A fault that is omitted or set to 0 never
 * occurs. In a cluster of three or more servers, these faults affect only a minority at any one time.
 */
export interface DrawnFaults {
  /**
   * Average seconds between crashes. Half of them are power losses, in which the disk loses writes that were not
   * synced.
   */
  readonly crashEvery?: number
  /**
   * Average seconds between network partitions. Each cuts one server off from the others, and half of the time from
   * clients too.
   */
  readonly isolateEvery?: number
  /** Average seconds between pauses of a server. */
  readonly pauseEvery?: number
  /** Maximum duration of a crash, partition or pause, in seconds. Default: 10. */
  readonly lastsMax?: number
  /**
   * The probability, from 0 to 1, that a client call loses its connection, either before or after the server receives
   * it.
   */
  readonly lossChance?: number
}

/**
 * For `faults: true`.
 * @internal
 */
export const SOME_FAULTS: Required<DrawnFaults> = {
  crashEvery: 15,
  isolateEvery: 20,
  pauseEvery: 30,
  lastsMax: 10,
  lossChance: 0.02,
}

/** A connection between servers breaks with one of so many messages, as often as a client's does with a call. */
const MESSAGES_PER_CALL = 50

/**
 * Begins to do what is asked for; the result ends it, and leaves what is broken.
 * @internal
 */
export function drawFaults(cluster: Cluster, faults: Faults, random: Random, asked: DrawnFaults): () => void {
  const { crashEvery = 0, isolateEvery = 0, pauseEvery = 0, lastsMax = 10, lossChance = 0 } = asked
  faults.lossChance = lossChance
  cluster.network.setFaults(() => ({ ...CALM_LINK, cutChance: lossChance / MESSAGES_PER_CALL }))
  const strikes = new Strikes(cluster, faults, random, lastsMax * SECOND)
  strikes.repeat('crash', crashEvery, (node, own) => {
    faults.crash(node, { powerLoss: own.chance(0.5) })
    return () => faults.start(node)
  })
  strikes.repeat('isolate', isolateEvery, (node, own) => {
    faults.isolate(node, { clients: own.chance(0.5) })
    return () => faults.reconnect(node)
  })
  strikes.repeat('pause', pauseEvery, node => {
    faults.pause(node)
    return () => faults.resume(node)
  })
  return () => strikes.stop()
}

/** Does something to a server; the result undoes it. */
type Strike = (node: string, random: Random) => () => void

/** Strikes servers again and again, and leaves a majority alone at each time, where there are three or more. */
class Strikes {
  readonly #cluster: Cluster
  readonly #faults: Faults
  readonly #random: Random
  readonly #lastsMax: Micros
  readonly #struck = new Set<string>()
  #stopped = false

  constructor(cluster: Cluster, faults: Faults, random: Random, lastsMax: Micros) {
    this.#cluster = cluster
    this.#faults = faults
    this.#random = random
    this.#lastsMax = lastsMax
  }

  repeat(label: string, every: number, strike: Strike): void {
    if (every === 0) return
    const random = this.#random.stream(label)
    const next = (): void => {
      this.#cluster.schedule.after(random.exponential(every * SECOND) + 1, label, () => {
        if (this.#stopped) return
        this.#strike(label, random, strike)
        next()
      })
    }
    next()
  }

  stop(): void {
    this.#stopped = true
  }

  #strike(label: string, random: Random, strike: Strike): void {
    const { nodes, leader } = this.#faults
    const anybody = random.pick(nodes)
    const node = random.chance(0.5) ? (leader ?? anybody) : anybody
    const lasts = random.between(0, this.#lastsMax)
    const atOnceMax = Math.max(1, Math.floor((nodes.length - 1) / 2))
    if (this.#struck.has(node) || this.#struck.size >= atOnceMax) return
    this.#struck.add(node)
    const undo = strike(node, random)
    this.#cluster.schedule.after(lasts, label, () => {
      this.#struck.delete(node)
      if (!this.#stopped) undo()
    })
  }
}

import { KvorumError } from '@kvorum/client'
import type { Cut } from '@kvorum/sim'
import type { Cluster } from './cluster.js'
import type { History } from './history.js'
import type { Machine } from './machine.js'
import { checkNames } from './optionNames.js'
import type { RoadState } from './road.js'

/**
 * Injects faults into a simulation. Servers are identified by name: `node-1`, `node-2` and so on. An unknown name
 * throws ERR_KV_INVALID_ARGUMENT.
 */
export class Faults {
  /**
   * The probability, from 0 to 1, that a client call loses its connection, either before or after the server receives
   * it.
   */
  get lossChance(): number {
    return this.#roads.lossChance
  }

  set lossChance(chance: number) {
    if (!(chance >= 0 && chance <= 1))
      throw new KvorumError('ERR_KV_INVALID_ARGUMENT', `faults.lossChance must be 0 to 1, not ${chance}`)
    this.#roads.lossChance = chance
  }

  readonly #cluster: Cluster
  readonly #roads: RoadState
  readonly #history: History
  readonly #stopDrawn: () => void
  /** The servers that are cut off from the other servers. */
  readonly #cutOff = new Set<Machine>()

  /** @internal */
  constructor(cluster: Cluster, roads: RoadState, history: History, stopDrawn: () => void) {
    this.#cluster = cluster
    this.#roads = roads
    this.#history = history
    this.#stopDrawn = stopDrawn
  }

  /** The names of all servers, including those that are down. */
  get nodes(): readonly string[] {
    return this.#cluster.machines.map(({ name }) => name)
  }

  /**
   * The name of a server that considers itself the leader, or null if none does. During a partition, this may be a
   * leader that has already been replaced.
   */
  get leader(): string | null {
    return this.#cluster.leader?.name ?? null
  }

  /**
   * Kills a server immediately. With `powerLoss`, its disk also loses writes that were not synced. Use `start` to
   * restart it.
   */
  crash(node: string, options: { readonly powerLoss?: boolean } = {}): void {
    checkNames('crash', options, ['powerLoss'])
    const { powerLoss = false } = options
    this.#history.add(`${node} ${powerLoss ? 'loses power' : 'crashes'}`)
    this.#find(node).crash(powerLoss)
  }

  /** Restarts a crashed server. Has no effect if it is running. */
  start(node: string): void {
    this.#history.add(`${node} starts`)
    this.#find(node).start()
  }

  /**
   * Cuts a server off from the other servers and from clients. With `clients: true`, clients can still reach it, so
   * they may talk to a leader that does not know it has been replaced.
   */
  isolate(node: string, options: { readonly clients?: boolean } = {}): void {
    checkNames('isolate', options, ['clients'])
    const machine = this.#find(node)
    this.#history.add(`${node} is cut off`)
    this.#cutOff.add(machine)
    this.#cluster.network.block(this.#cutsAround(machine))
    if (options.clients !== true) machine.isolate()
  }

  /** Undoes `isolate`. */
  reconnect(node: string): void {
    const machine = this.#find(node)
    this.#history.add(`${node} is connected again`)
    machine.isolated = false
    this.#cutOff.delete(machine)
    this.#cluster.network.unblock(this.#cutsAround(machine))
  }

  /**
   * Freezes a server until `resume`, like a long garbage collection pause. The server is not told that it was paused.
   */
  pause(node: string): void {
    this.#history.add(`${node} stands still`)
    this.#find(node).node.pause()
  }

  /** Undoes `pause`. */
  resume(node: string): void {
    this.#history.add(`${node} goes on`)
    this.#find(node).node.resume()
  }

  /**
   * Ends all faults and stops injecting random ones: every server is running and reachable again, and no calls are
   * lost.
   */
  heal(): void {
    this.#history.add('all faults end')
    this.#stopDrawn()
    this.#roads.lossChance = 0
    this.#cutOff.clear()
    this.#cluster.network.heal()
    this.#cluster.network.calm()
    for (const machine of this.#cluster.machines) {
      machine.isolated = false
      machine.node.resume()
      machine.start()
    }
  }

  #find(node: string): Machine {
    const machine = this.#cluster.machines.find(({ name }) => name === node)
    if (machine !== undefined) return machine
    throw new KvorumError(
      'ERR_KV_INVALID_ARGUMENT',
      `there is no ${node}; the servers are ${this.nodes.join(', ')}`,
    )
  }

  /** Leaves out the links to isolated servers, which stay blocked until those servers are reconnected. */
  #cutsAround({ node: { station } }: Machine): Cut[] {
    const others = this.#cluster.machines.filter(
      other => other.node.station !== station && !this.#cutOff.has(other),
    )
    return others.flatMap(({ node }): Cut[] => [
      [station, node.station],
      [node.station, station],
    ])
  }
}

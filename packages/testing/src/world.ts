import { KvorumClient } from '@kvorum/client'
import { Random, Schedule, SECOND } from '@kvorum/sim'
import { Cluster } from './cluster.js'
import { drawFaults, SOME_FAULTS, type DrawnFaults } from './drawnFaults.js'
import { Faults } from './faults.js'
import { History } from './history.js'
import { Road, type RoadState } from './road.js'
import type { Simulation } from './simulate.js'
import { SimulatedClock } from './simulatedClock.js'

/** A cluster has to agree on a leader in it, and every member to hear of that. */
const ELECTION_MAX = 60 * SECOND
const NEWS = SECOND

/** All that there is in one simulation, drawn from its seed. */
export class World {
  readonly schedule: Schedule
  readonly history: History
  readonly #random: Random
  readonly #cluster: Cluster
  readonly #roads: RoadState = { lossChance: 0 }
  readonly #faults: Faults
  readonly #clock: SimulatedClock
  readonly #clients: KvorumClient[] = []
  #stopDrawn = (): void => undefined

  constructor(seed: number, nodes: number) {
    this.#random = new Random(seed)
    this.schedule = new Schedule(this.#random.stream('schedule'))
    this.history = new History(this.schedule)
    this.#cluster = new Cluster(nodes, this.schedule, this.#random.stream('cluster'), this.history)
    this.#faults = new Faults(this.#cluster, this.#roads, this.history, () => this.#stopDrawn())
    this.#clock = new SimulatedClock(this.schedule, this.#chance('clock'))
  }

  begin(faults: boolean | DrawnFaults): void {
    for (const machine of this.#cluster.machines) machine.start()
    this.schedule.runWhile(() => !this.#cluster.hasLeaders, ELECTION_MAX)
    this.schedule.runUntil(this.schedule.now + NEWS)
    if (faults === false) return
    const asked = faults === true ? SOME_FAULTS : faults
    this.#stopDrawn = drawFaults(this.#cluster, this.#faults, this.#random.stream('faults'), asked)
  }

  async run<Value>(test: (simulation: Simulation) => Promise<Value>): Promise<Value> {
    const connect: Simulation['connect'] = options => this.#connect(options)
    const parts = { clock: this.#clock, faults: this.#faults, random: this.#chance('test'), connect }
    try {
      return await test({ ...parts, db: connect() })
    } finally {
      await Promise.all(this.#clients.map(client => client.close()))
    }
  }

  close(): void {
    for (const machine of this.#cluster.machines) machine.close()
  }

  #connect(options: Parameters<Simulation['connect']>[0]): KvorumClient {
    options?.signal?.throwIfAborted()
    const name = `client-${this.#clients.length + 1}`
    const { schedule, history } = this
    const parts = { schedule, history, random: this.#random.stream(name), state: this.#roads }
    const servers = this.#cluster.machines.map(machine => {
      const road = new Road(name, machine, parts)
      return [`${machine.name}:2379`, () => road.calls] as const
    })
    const client = new KvorumClient(
      { ...options, endpoints: 'simulated', clock: this.#clock },
      new Map(servers),
      true,
    )
    if (options?.signal !== undefined) client.closeOnAbort(options.signal)
    this.#clients.push(client)
    return client
  }

  #chance(label: string): () => number {
    const own = this.#random.stream(label)
    return () => own.float()
  }
}

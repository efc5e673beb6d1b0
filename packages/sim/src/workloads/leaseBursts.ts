import { leaseId, type LeaseId } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import { keyPrefix } from '../plan/plan.js'
import { Client } from './client.js'
import { keepAlive } from './keepAlive.js'
import { put } from './requests.js'

/** Seconds. */
const TTL = 3
const EVERY = 6 * SECOND
/** Above the ids of the other workloads. */
const FIRST_ID = 2_000_000

/**
 * Many clients take a lease at the same moment, attach a key somewhere, and go away. A few come back just as their lease runs out,
 * while it may be waiting for its turn to be revoked.
 */
export class LeaseBursts {
  readonly #cluster: Cluster
  readonly #random: Random
  readonly ids: LeaseId[] = []
  #stopped = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#random = cluster.random.stream('lease bursts')
  }

  start(): void {
    const { plan, schedule } = this.#cluster
    const { leaseBurst = 0 } = plan.swarm.workload
    if (leaseBurst === 0 || this.#stopped) return
    for (let i = 0; i < leaseBurst; i++) this.#grant(leaseId(BigInt(FIRST_ID + this.ids.length)))
    schedule.after(EVERY, 'lease burst', () => this.start())
  }

  stop(): void {
    this.#stopped = true
  }

  #grant(id: LeaseId): void {
    const { observer, schedule } = this.#cluster
    const client = new Client(this.#cluster, this.#random.stream(`${id}`))
    this.ids.push(id)
    client.ask({ kind: 'leaseGrant', id, ttl: TTL }, (outcome, call) => {
      if (outcome.kind !== 'ok' || this.#stopped) return
      observer.leases.renewed(id, call - 2 * MILLISECOND)
      const late = schedule.now + TTL * SECOND + client.random.int(-100, 300) * MILLISECOND
      this.#attach(client, id, () => {
        if (client.random.chance(0.7) || late < schedule.now) return
        schedule.after(late - schedule.now, 'late renewal', () => keepAlive(client, id, () => undefined))
      })
    })
  }

  #attach(client: Client, id: LeaseId, done: () => void): void {
    const area = client.random.pick(this.#cluster.areas)
    const op = put(`${keyPrefix(area)}burst${id}`, `burst ${id}`, id)
    client.askKv(area, this.#cluster.histories.get(area)!, { kind: 'write', op }, done)
  }
}

import { incarnation, type BootIdentity, type JoinRequest } from '@kvorum/model'
import { newcomerBootstrap, type Bootstrap, type PersistOrder } from '@kvorum/node'
import { createLog, recover, type Recovered } from '@kvorum/storage'
import { Failure } from '../invariants/failure.js'
import type { DiskQueue } from './diskQueue.js'
import { LogJobs, mendingOf, repair } from './logJobs.js'
import { CLUSTER } from './nodeConfig.js'
import { askToJoin, placeOf } from './place.js'
import type { Recoveries } from './recoveries.js'
import type { SimNode } from './simNode.js'

/** A damaged log that lost nothing but what the state store has. */
export const LOG_MENDED = 'log mended'

export type Founded = Exclude<Recovered, { readonly kind: 'refused' }>

/** What a process knows when it takes its first turn. */
export interface Beginning {
  readonly recovered: Founded
  readonly identity: BootIdentity
  readonly bootstrap: Bootstrap
  readonly jobs: LogJobs
}

export interface StartEvents {
  begun(beginning: Beginning): void
  turnedAway(reason: string): void
  ended(status: 'down' | 'failed'): void
}

/** The way of a process from the disks of its machine to its first turn, as the server goes it. */
export class Start {
  readonly #node: SimNode
  readonly #queue: DiskQueue
  readonly #recoveries: Recoveries
  readonly #events: StartEvents

  constructor(node: SimNode, queue: DiskQueue, recoveries: Recoveries, events: StartEvents) {
    this.#node = node
    this.#queue = queue
    this.#recoveries = recoveries
    this.#events = events
  }

  read(): void {
    const { disk, id, config } = this.#node
    const read = disk.readSync.bind(disk)
    const expected = { clusterId: CLUSTER, nodeId: id }
    const options = { ...config.log, knows: config.level }
    this.#judge(recover(disk.listSync(), read, expected, options))
  }

  #judge(recovered: Recovered): void {
    const { station, engine, damaged, world } = this.#node
    if (recovered.kind === 'refused') {
      if (!damaged) throw new Failure('the log was refused', { node: station, reason: recovered.reason })
      this.#events.ended('failed')
      return
    }
    if (recovered.kind === 'fresh' && engine.rowCount > 0 && !damaged) {
      throw new Failure('the log is gone but the state store is not', { node: station })
    }
    const found = this.#recoveries.found(recovered, damaged)
    world.observer.invariants.observe({ kind: 'recovered', node: station, ...found })
    const groups = mendingOf(recovered, engine)
    if (recovered.kind === 'recovered' && groups.length > 0) this.#mend(recovered, groups)
    else this.#find(recovered)
  }

  /** As the server does: the state store is synced, the log begins anew behind it, and is read once more. */
  #mend({ log, repairs }: Recovered & { readonly kind: 'recovered' }, groups: PersistOrder['groups']): void {
    const { disk, engine, world } = this.#node
    const jobs = new LogJobs(log, disk)
    engine.batchSync([], { sync: true })
    this.#queue.add(() => repair(repairs))
    this.#queue.add(() =>
      jobs.append({ groups, peers: [], admitted: false, level: null, essential: true }, written => {
        world.noted({ level: 'warn', text: LOG_MENDED, facts: {} })
        if (written) this.read()
        else this.#events.ended('down')
      }),
    )
  }

  /** Who it is and what it begins with: what its flags and its directory say, or what the members do. */
  #find(recovered: Founded): void {
    const { config, id, engine } = this.#node
    const directory = recovered.kind === 'recovered' ? incarnation(recovered.log.identity.incarnation) : null
    const place = placeOf(config, id, engine, directory)
    if (place.kind === 'known') this.#open(recovered, place.bootstrap)
    else this.#askToJoin(recovered, place.incarnation)
  }

  #askToJoin(recovered: Founded, own: JoinRequest['incarnation']): void {
    const node = this.#node
    const { life } = node
    const waits = (): boolean => node.life === life && node.status === 'recovering'
    askToJoin(node.config, own, node.world.schedule, waits, answer => {
      if (answer.kind === 'member')
        this.#open(recovered, newcomerBootstrap(answer, { hasRunBefore: recovered.kind === 'recovered' }))
      else {
        this.#events.turnedAway(answer.reason)
        this.#events.ended('failed')
      }
    })
  }

  #open(recovered: Founded, bootstrap: Bootstrap): void {
    const { id, config, disk } = this.#node
    const known = recovered.kind === 'recovered' ? recovered : null
    const own = { clusterId: CLUSTER, nodeId: id, incarnation: incarnation(this.#random64()) }
    const log = known?.log ?? createLog(own, config.log)
    const jobs = new LogJobs(log, disk)
    const identity: BootIdentity = {
      incarnation: incarnation(log.identity.incarnation),
      boot: (known?.boot?.boot ?? 0) + 1,
      nonce: this.#random64(),
    }
    this.#queue.add(() => repair(recovered.repairs))
    this.#queue.add(() => {
      this.#recoveries.written()
      return jobs.boot({ boot: identity, level: bootstrap.level ?? null }, written => {
        if (written) this.#events.begun({ recovered, identity, bootstrap, jobs })
        else this.#events.ended('down')
      })
    })
  }

  #random64(): bigint {
    const { random } = this.#node
    return (BigInt(random.uint32()) << 32n) | BigInt(random.uint32())
  }
}

import type { Random } from '@kvorum/sim'
import type { ServerProcess } from '../process/serverProcess.js'
import { pause } from '../process/until.js'
import type { Fault, Injected } from './faults.js'
import type { Rig } from './rig/rig.js'
import { demandProgress, type Workloads } from './workloads/demands.js'

/** A fault lasts at least two to four election timeouts. */
const HOLD_MS = [1_000, 2_000] as const
/** A fault that is to interrupt a change starts within this time after the request. */
const INTERRUPT_MS = 60

/** Leader and follower are those of a random shard. */
export type Target = 'leader' | 'follower' | 'all'

/** Injects and heals faults, and demands that the workloads make progress. */
export class Nemesis {
  readonly rig: Rig
  readonly random: Random
  readonly report: (line: string) => void
  readonly #workloads: Workloads
  #faults = 0

  constructor(rig: Rig, workloads: Workloads, random: Random, report: (line: string) => void) {
    this.rig = rig
    this.random = random
    this.report = report
    this.#workloads = workloads
  }

  /** How many faults were seen to happen. */
  get faults(): number {
    return this.#faults
  }

  /** If the fault hits only one member, it lasts until every workload has made progress in spite of it. */
  async strike(fault: Fault, target: Target | ServerProcess): Promise<void> {
    const injected = await this.#inject(fault, await this.#victims(target))
    try {
      await Promise.all([
        this.#hold(),
        target === 'all' ? null : demandProgress(this.#workloads, 'during the fault'),
      ])
    } finally {
      await this.#heal(injected)
    }
    await this.#recover()
  }

  /** Hits a member while a change is in progress. The change must complete all the same. */
  async interrupt(change: () => Promise<string>, fault: Fault, victim: ServerProcess): Promise<void> {
    const disturb = async (): Promise<void> => {
      await pause(this.random.int(0, INTERRUPT_MS))
      const injected = await this.#inject(fault, [victim])
      await this.#hold()
      await this.#heal(injected)
    }
    await allEnded([change().then(this.report), disturb()])
    await this.#recover()
  }

  async #victims(target: Target | ServerProcess): Promise<readonly ServerProcess[]> {
    const { cluster } = this.rig
    if (typeof target !== 'string') return [target]
    if (target === 'all') return cluster.nodes
    const leader = await this.rig.leader(this.random.uint32())
    return [target === 'leader' ? leader : this.random.pick(cluster.others(leader))]
  }

  async #inject(fault: Fault, victims: readonly ServerProcess[]): Promise<Injected[]> {
    const attempts = victims.map(node => fault(this.rig, node, this.random))
    const injected = await allEnded(attempts).catch(async (error: unknown) => {
      // The histories are still checked, and that needs every member.
      await Promise.allSettled(attempts.map(async attempt => (await attempt).heal()))
      await Promise.allSettled([this.#recover()])
      throw error
    })
    this.report(injected.map(({ evidence }, at) => `${victims[at]!.plan.name} ${evidence}`).join('; '))
    this.#faults++
    return injected
  }

  #hold(): Promise<void> {
    return pause(this.random.int(...HOLD_MS))
  }

  async #heal(injected: readonly Injected[]): Promise<void> {
    await allEnded(injected.map(async fault => fault.heal()))
    this.report('healed')
  }

  async #recover(): Promise<void> {
    await this.rig.cluster.healthy()
    await demandProgress(this.#workloads, 'after the fault')
  }
}

/** Like Promise.all, but waits for the rest after a failure, so nothing starts a process or touches a disk during cleanup. */
async function allEnded<Value>(tasks: readonly Promise<Value>[]): Promise<Value[]> {
  await Promise.allSettled(tasks)
  return Promise.all(tasks)
}

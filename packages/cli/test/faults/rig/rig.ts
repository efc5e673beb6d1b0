import { RawClient } from '@kvorum/client'
import type { Test } from 'tap'
import { CutNetwork } from '../../links/cutNetwork.js'
import { Cluster } from '../../process/cluster.js'
import { cleanEnvironment } from '../../process/program.js'
import type { ServerProcess } from '../../process/serverProcess.js'
import { DEADLINE_MS, until } from '../../process/until.js'
import { Disk } from './disk.js'

/** Short logs, so a member that was away needs a snapshot. */
const FLAGS = ['--snapshot-count=200', '--snapshot-catchup-entries=100']

export interface RigOptions {
  readonly nodes?: number
  readonly flags?: readonly string[]
  readonly env?: (node: ServerProcess) => NodeJS.ProcessEnv
  /** The release that founds the cluster. Default: this one. */
  readonly founder?: () => Promise<string>
}

/** A cluster in which every member has its own disk, and every link between members can be cut. */
export class Rig {
  readonly cluster: Cluster
  readonly network: CutNetwork
  readonly admin: RawClient
  readonly #options: RigOptions
  readonly #disks = new Map<ServerProcess, Disk>()
  readonly #ids = new Map<ServerProcess, bigint>()

  private constructor(cluster: Cluster, network: CutNetwork, options: RigOptions) {
    this.cluster = cluster
    this.network = network
    this.admin = new RawClient({ endpoints: cluster.endpoints, timeoutMs: 3_000 })
    this.#options = options
    network.nameOf = id => [...this.#ids].find(([, known]) => String(known) === id)?.[0].plan.name
  }

  static async start(t: Test, options: RigOptions): Promise<Rig> {
    const program = await options.founder?.()
    const network = new CutNetwork()
    const cluster = await Cluster.create(t, {
      nodes: options.nodes ?? 3,
      flags: options.flags ?? [],
      between: (name, port, listens) => network.open(name, port, listens),
      ended: () => rig.#close(),
    })
    const rig: Rig = new Rig(cluster, network, options)
    await Promise.all(cluster.nodes.map(node => rig.install(node, program)))
    await cluster.healthy()
    return rig
  }

  /** Including those that were removed. */
  get everyNode(): ServerProcess[] {
    return [...this.#disks.keys()]
  }

  /** Starts a member for the first time, on a new disk. */
  async install(node: ServerProcess, program?: string): Promise<void> {
    const disk = new Disk(node.plan.dataDir)
    this.#disks.set(node, disk)
    await disk.format()
    this.start(node, program)
    const { member } = await until(`${node.plan.name} to report its id`, () => node.status())
    this.#ids.set(node, BigInt(member))
  }

  start(node: ServerProcess, program?: string): void {
    const env = cleanEnvironment(this.#options.env?.(node))
    node.start({ env, flags: FLAGS, ...(program === undefined ? {} : { program }) })
  }

  /** The leader of the shard at `index`, modulo the number of shards. */
  leader(index = 0): Promise<ServerProcess> {
    return until('a leader', async () => {
      const { shards } = await this.admin.call('kvorum.v1.Shard/List', {}, { timeoutMs: DEADLINE_MS })
      const { leader_id: id } = shards[index % shards.length]!
      return this.cluster.nodes.find(node => this.idOf(node) === id) ?? null
    })
  }

  diskOf(node: ServerProcess): Disk {
    return this.#disks.get(node)!
  }

  idOf(node: ServerProcess): bigint {
    return this.#ids.get(node)!
  }

  #close(): void {
    void this.admin.close()
    void this.network.close()
    for (const disk of this.#disks.values()) disk.unmount()
  }
}

import { rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { KvorumError, type AuthOptions, type Logger } from '@kvorum/client'
import { recordedFounding, STORE } from '@kvorum/server'
import { checkLogger, checkNames, EmbeddedNode, temporaryFolder } from './embeddedNode.js'
import { checkDirectory, checkFlags, configOf, type Flags } from './flags.js'
import { MemoryNetwork } from './memoryNetwork.js'

export interface ClusterOptions {
  /** Number of nodes, at least 1. Default: 3. It cannot change once `directory` has data. */
  readonly nodes?: number
  /**
   * The directory in which each node gets its own data directory. Default: a temporary directory that is deleted when
   * the cluster is closed.
   */
  readonly directory?: string
  /** Server flags, applied to every node; see NodeOptions. */
  readonly flags?: Flags
  readonly logger?: Logger
  /** The user that each node's `db` signs in as, once authentication is enabled. */
  readonly auth?: AuthOptions
}

/** A cluster of nodes in this process, for testing how a program behaves when a node goes down. */
export class EmbeddedCluster {
  /** All nodes, including any that have been closed. `restart` replaces a node at the same index. */
  readonly nodes: EmbeddedNode[]
  readonly #starts: readonly (() => Promise<EmbeddedNode>)[]
  readonly #temporary: string | null
  /** The latest restart of each node. */
  readonly #restarts = new Map<number, Promise<EmbeddedNode>>()
  #isDiscarded = false

  /** @internal */
  constructor(
    nodes: EmbeddedNode[],
    starts: readonly (() => Promise<EmbeddedNode>)[],
    temporary: string | null,
  ) {
    this.nodes = nodes
    this.#starts = starts
    this.#temporary = temporary
  }

  /** The client of the first node. It can access all data in the cluster, but is closed along with that node. */
  get db(): EmbeddedNode['db'] {
    return this.nodes[0]!.db
  }

  /**
   * Restarts the node at index `at` with its existing data, closing it first if it is running. Resolves with a new
   * node, which has a new `db`. Rejects with ERR_KV_CLOSED if the cluster's temporary directory is deleted by `close`.
   */
  restart(at: number): Promise<EmbeddedNode> {
    const restart = this.#restart(at)
    this.#restarts.set(at, restart)
    return restart
  }

  async #restart(at: number): Promise<EmbeddedNode> {
    const start = this.#starts[at]
    if (start === undefined) throw new KvorumError('ERR_KV_INVALID_ARGUMENT', `there is no node ${at}`)
    if (this.#isDiscarded) throw new KvorumError('ERR_KV_CLOSED', 'the cluster is closed')
    const earlier = this.#restarts.get(at)
    if (earlier !== undefined) await Promise.allSettled([earlier])
    await this.nodes[at]!.close()
    const node = await start()
    this.nodes[at] = node
    return node
  }

  /** Closes all nodes, and deletes the directory if it is temporary. */
  async close(): Promise<void> {
    this.#isDiscarded = this.#temporary !== null
    // A node that is being restarted is not among the nodes yet.
    if (this.#restarts.size > 0) await Promise.allSettled(this.#restarts.values())
    await Promise.all(this.nodes.map(node => node.close()))
    if (this.#temporary !== null) await rm(this.#temporary, { recursive: true, force: true })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/**
 * Starts a cluster in this process, and waits until it has leaders. Its nodes communicate in memory. If any node fails to
 * start, closes the others and rejects.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<EmbeddedCluster> {
  checkNames('startCluster', options, ['nodes', 'directory', 'flags', 'logger', 'auth'])
  const { nodes: count = 3, flags = {}, logger } = options
  checkLogger(logger)
  checkFlags(flags)
  if (options.directory !== undefined) checkDirectory(options.directory)
  if (!Number.isInteger(count) || count < 1)
    throw new KvorumError(
      'ERR_KV_INVALID_ARGUMENT',
      `nodes must be a whole number of at least 1, not ${count}`,
    )
  if ('data-dir' in flags && options.directory === undefined)
    throw new KvorumError(
      'ERR_KV_INVALID_ARGUMENT',
      'the nodes of a cluster cannot share a data-dir; to keep their data, use the option directory',
    )
  const network = new MemoryNetwork()
  // They tell the members apart; nobody listens there.
  const members = Array.from({ length: count }, (_, at) => [nameOf(at), `http://${nameOf(at)}:2380`] as const)
  const configs = members.map(([name, url]) =>
    configOf({
      ...flags,
      name,
      'initial-cluster': members.map(each => each.join('=')).join(),
      'initial-advertise-peer-urls': url,
    }),
  )
  const temporary = options.directory === undefined ? temporaryFolder() : null
  const folder = resolve(options.directory ?? temporary!)
  await checkCount(folder, count)
  const starts = configs.map(config => async () => {
    const own = { ...config, dataDir: join(folder, config.name) }
    return new EmbeddedNode(own, options, network, null).start()
  })
  const started = await Promise.allSettled(starts.map(start => start()))
  const nodes = started.flatMap(each => (each.status === 'fulfilled' ? [each.value] : []))
  const cluster = new EmbeddedCluster(nodes, starts, temporary)
  const failed = started.find(each => each.status === 'rejected')
  if (failed !== undefined) {
    await cluster.close()
    throw failed.reason
  }
  // New nodes vote only once they have met the others, so until then the cluster cannot do without any of them.
  await Promise.all(nodes.map(node => node.untilReady()))
  return cluster
}

const nameOf = (at: number): string => `node-${at}`

/** With fewer nodes the cluster may lack a majority, and more would try to create a second cluster. */
async function checkCount(directory: string, count: number): Promise<void> {
  const founded = await recordedFounding(join(directory, nameOf(0), STORE))
  const had = founded?.initialCluster.length ?? count
  if (had !== count)
    throw new KvorumError(
      'ERR_KV_INVALID_ARGUMENT',
      `the cluster in ${directory} was created with nodes: ${had}, not ${count}; pass that number, or use another directory`,
    )
}

import { spawn, type ChildProcess } from 'node:child_process'
import { existsSync, mkdtempSync, openSync, closeSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { etcdPath, expectEtcd } from './etcd.js'
import { Http2Connection } from './http2/connection.js'
import { freePorts, HOST, httpGet } from './loopback.js'
import { METHOD, readStatus } from './messages.js'

export type System = 'ours' | 'etcd'

export const OUR_PATH = fileURLToPath(new URL('../../packages/cli/bin/kvorum.js', import.meta.url))
const SHARDED_PATH = fileURLToPath(new URL('./shardedServer.js', import.meta.url))

/** So many shards are started as an operator would. */
const BY_FLAG_MAX = 16

/** A million keys and their history must fit; etcd's default is a quarter of this. */
const QUOTA = 8 * 1024 ** 3

export const isInstalled = (system: System): boolean =>
  system === 'etcd' ? etcdPath() !== null : existsSync(OUR_PATH)

interface Member {
  readonly name: string
  readonly clientPort: number
  readonly peerPort: number
  /** Where the other members are told to find it. */
  advertisedPort: number
  process: ChildProcess | null
  /** How the last process ended. */
  exit: string
  readonly joins?: true
}

export interface ClusterOptions {
  readonly system: System
  readonly nodes: number
  /** Of ours: what the cluster begins with; by default one. */
  readonly shards?: number
  /** Given to every member, beside those that make it one of this cluster. */
  readonly flags?: readonly string[]
  /** Only the flags that make it a member of this cluster: everything else is as the system has it by itself. */
  readonly bare?: boolean
  /** Of ours: a CommonJS file that every member loads before it starts, and that answers what `ask` asks. */
  readonly preload?: string
  /** Of a cluster of one: a second port for clients, with TLS. The flags have to bring a certificate. */
  readonly securePort?: number
  /** Where the data directories are made; their disk is part of what is measured. */
  readonly directory?: string
}

/** The processes of one cluster on free ports of the loopback, and their data directories. Close it always. */
export class Cluster {
  readonly system: System
  readonly #shards: number
  readonly #flags: readonly string[]
  readonly #bare: boolean
  readonly #preload: string | null
  readonly #secureUrls: readonly string[]
  readonly #directory: string
  readonly #members: Member[]

  private constructor(
    { system, shards = 1, flags = [], bare = false, preload, securePort }: ClusterOptions,
    directory: string,
    members: Member[],
  ) {
    this.system = system
    this.#shards = shards
    this.#flags = flags
    this.#bare = bare
    this.#preload = preload ?? null
    this.#secureUrls = securePort === undefined ? [] : [`https://${HOST}:${securePort}`]
    this.#directory = directory
    this.#members = members
  }

  static async create(options: ClusterOptions): Promise<Cluster> {
    const ports = await freePorts(options.nodes * 2)
    const directory = mkdtempSync(join(options.directory ?? tmpdir(), `kvorum-bench-${options.system}-`))
    const members = Array.from({ length: options.nodes }, (_, i) => ({
      name: `n${i + 1}`,
      clientPort: ports[2 * i]!,
      peerPort: ports[2 * i + 1]!,
      advertisedPort: ports[2 * i + 1]!,
      process: null,
      exit: '',
    }))
    return new Cluster(options, directory, members)
  }

  /** Spawns every member and waits until each is healthy. */
  async start(timeoutMs = 30_000): Promise<void> {
    for (let i = 0; i < this.size; i++) this.spawn(i)
    for (let i = 0; i < this.size; i++) await this.healthy(i, timeoutMs)
  }

  /** Starts one more member, once `admit` has told the cluster its peer URL. */
  async add(admit: (peerUrl: string) => Promise<unknown>): Promise<void> {
    const [clientPort, peerPort] = (await freePorts(2)) as [number, number]
    await admit(`http://${HOST}:${peerPort}`)
    const index = this.size
    this.#members.push({
      name: `n${index + 1}`,
      clientPort,
      peerPort,
      advertisedPort: peerPort,
      process: null,
      exit: '',
      joins: true,
    })
    this.spawn(index)
    await this.healthy(index, 60_000)
  }

  get size(): number {
    return this.#members.length
  }

  #member(index: number): Member {
    const member = this.#members[index]
    if (member === undefined) throw new RangeError(`no member ${index}`)
    return member
  }

  port(index: number): number {
    return this.#member(index).clientPort
  }

  get directory(): string {
    return this.#directory
  }

  /** Where the member listens to the others. */
  peerPort(index: number): number {
    return this.#member(index).peerPort
  }

  /** Before the first start: the others find the member at this port, which leads to its own. */
  advertise(index: number, port: number): void {
    this.#member(index).advertisedPort = port
  }

  /** Of the members that run. */
  get pids(): number[] {
    return this.#members.flatMap(({ process: child }) => (child?.pid === undefined ? [] : [child.pid]))
  }

  pid(index: number): number {
    const pid = this.#member(index).process?.pid
    if (pid === undefined) throw new Error(`member ${index} does not run`)
    return pid
  }

  /** Index of the member that this process is. */
  memberOf(pid: number): number | null {
    const index = this.#members.findIndex(({ process: child }) => child?.pid === pid)
    return index < 0 ? null : index
  }

  spawn(index: number): void {
    const member = this.#member(index)
    const log = openSync(this.#logPath(member), 'a')
    const [command, ...args] = this.#command(member)
    // Test runners load things into every Node process by way of NODE_OPTIONS, and both servers take flags from variables too.
    const env = Object.fromEntries(
      Object.entries(process.env).filter(
        ([name]) => !/^(?:NODE_OPTIONS$|KVORUM_|ETCD_(?!UNSUPPORTED_ARCH$))/.test(name),
      ),
    )
    if (this.#preload !== null) env['NODE_OPTIONS'] = `--require=${JSON.stringify(this.#preload)}`
    const child = spawn('/usr/bin/env', [command!, ...args], {
      env,
      stdio: ['ignore', log, log, ...(this.#preload === null ? [] : (['ipc'] as const))],
    })
    closeSync(log)
    member.process = child
    child.once('exit', (code, signal) => {
      if (member.process !== child) return
      member.process = null
      member.exit = signal ?? `code ${code}`
    })
  }

  #command(member: Member): string[] {
    const flags = [
      `--name=${member.name}`,
      `--data-dir=${join(this.#directory, member.name)}`,
      `--listen-client-urls=${[`http://${HOST}:${member.clientPort}`, ...this.#secureUrls].join()}`,
      `--advertise-client-urls=http://${HOST}:${member.clientPort}`,
      `--listen-peer-urls=http://${HOST}:${member.peerPort}`,
      `--initial-advertise-peer-urls=http://${HOST}:${member.advertisedPort}`,
      `--initial-cluster=${this.#members.map(({ name, advertisedPort: port }) => `${name}=http://${HOST}:${port}`).join()}`,
      `--initial-cluster-state=${member.joins === true ? 'existing' : 'new'}`,
      '--initial-cluster-token=bench',
      ...(this.#bare ? [] : ['--log-level=warn']),
      ...this.#flags,
    ]
    if (this.system === 'etcd') {
      const more = this.#bare ? [] : ['--logger=zap', `--quota-backend-bytes=${QUOTA}`]
      return [expectEtcd(), ...flags, ...more]
    }
    if (this.#shards === 1) return [OUR_PATH, 'server', ...flags]
    const keys = Array.from({ length: this.#shards - 1 }, (_, i) => `shard/${String(i + 1).padStart(6, '0')}`)
    if (this.#shards <= BY_FLAG_MAX)
      return [OUR_PATH, 'server', ...flags, `--initial-split-keys=${keys.join()}`]
    // As the command starts itself.
    return [
      'UV_THREADPOOL_SIZE=16',
      process.execPath,
      '--heap-growing-percent=100',
      SHARDED_PATH,
      String(this.#shards),
      ...flags,
    ]
  }

  #logPath = (member: Member): string => join(this.#directory, `${member.name}.log`)

  #endOfLog(member: Member): string {
    return readFileSync(this.#logPath(member), 'utf8').trimEnd().slice(-2_000) || 'its log is empty'
  }

  /** For an error: whether each member still runs, and what it logged last. */
  lastWords(): string {
    const stateOf = ({ process: child, exit }: Member): string =>
      child === null ? `ended with ${exit}` : 'runs'
    return this.#members
      .map(member => `${member.name} ${stateOf(member)}:\n${this.#endOfLog(member)}`)
      .join('\n')
  }

  /** Until the member itself says that it serves. */
  healthy(index: number, timeoutMs: number): Promise<void> {
    return this.#until(index, timeoutMs, 'healthy', async () => {
      const answer = await httpGet(this.port(index), '/health')
      return answer.status === 200 && answer.body.includes('"true"')
    })
  }

  /** Until it has everything it needs to serve: of all its shards. */
  ready(index: number, timeoutMs: number): Promise<void> {
    return this.#until(index, timeoutMs, 'ready', async () => {
      return (await httpGet(this.port(index), '/readyz')).status === 200
    })
  }

  /** Until its port answers anything at all. */
  answers(index: number, timeoutMs: number): Promise<void> {
    return this.#until(index, timeoutMs, 'up', async () => {
      return (await httpGet(this.port(index), '/version')).status === 200
    })
  }

  async #until(index: number, timeoutMs: number, what: string, check: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + timeoutMs
    for (;;) {
      if (await check().catch(() => false)) return
      const member = this.#member(index)
      if (member.process === null || performance.now() > deadline) {
        const why = member.process === null ? `ended with ${member.exit}` : `not within ${timeoutMs} ms`
        throw new Error(`${this.system} ${member.name} is not ${what}: ${why}; ${this.#endOfLog(member)}`)
      }
      await new Promise(resolve => setTimeout(resolve, 10))
    }
  }

  connect(index: number): Promise<Http2Connection> {
    return Http2Connection.connect(HOST, this.port(index))
  }

  /** Index of the member that leads; asks until one says so. */
  async leader(timeoutMs = 10_000): Promise<number> {
    const deadline = performance.now() + timeoutMs
    while (performance.now() < deadline) {
      for (const [index, member] of this.#members.entries()) {
        if (member.process === null) continue
        const status = await this.status(index).catch(() => null)
        if (status !== null && status.leader !== 0n && status.leader === status.memberId) return index
      }
      await new Promise(resolve => setTimeout(resolve, 20))
    }
    throw new Error(`${this.system}: no leader`)
  }

  async status(index: number): Promise<ReturnType<typeof readStatus>> {
    const connection = await this.connect(index)
    try {
      return readStatus(await connection.call(METHOD.status, Buffer.alloc(0), 2_000))
    } finally {
      connection.close()
    }
  }

  /** The text of one member's metrics. */
  async metrics(index: number): Promise<string> {
    return (await httpGet(this.port(index), '/metrics')).body
  }

  /** What the file that the member loaded before it started says to this. */
  ask(index: number, question: string): Promise<unknown> {
    const child = this.#member(index).process
    if (child === null) throw new Error(`member ${index} does not run`)
    return new Promise((resolve, reject) => {
      const ended = (): void => reject(new Error(`${this.system} n${index + 1} ended when it was asked`))
      child.once('exit', ended)
      child.once('message', answer => {
        child.off('exit', ended)
        resolve(answer)
      })
      child.send(question)
    })
  }

  /** Resolves when the process has ended. SIGTERM is followed by SIGKILL after a while. */
  async stop(index: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = this.#member(index).process
    if (child === null) return
    const ended = new Promise<void>(resolve => child.once('exit', () => resolve()))
    child.kill(signal)
    const timer = setTimeout(() => child.kill('SIGKILL'), 15_000)
    await ended
    clearTimeout(timer)
  }

  /** Ends every member and leaves what they wrote. */
  async kill(): Promise<void> {
    await Promise.all(this.#members.map((_, index) => this.stop(index, 'SIGKILL')))
  }

  async close(): Promise<void> {
    await this.kill()
    rmSync(this.#directory, { recursive: true, force: true })
  }

  /** For the process's last moments, when nothing may wait. */
  destroy(): void {
    for (const member of this.#members) member.process?.kill('SIGKILL')
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 50 })
  }
}

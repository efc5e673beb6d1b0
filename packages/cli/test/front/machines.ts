import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { mkdtempSync, readlinkSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { ServerProcess } from '../process/serverProcess.js'
import { holds } from '../process/until.js'

/** Where this process is on the network of the machines. */
export const HERE = '10.0.0.9'
const BRIDGE = 'kvorum0'
const MEMBERS = ['n1', 'n2', 'n3'] as const

const run = (program: string, ...argv: string[]): string =>
  execFileSync(program, argv, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })

/** A machine with a network card of its own: a network namespace, and a cable from there to the bridge. */
export class Machine {
  readonly name: string
  readonly address: string
  readonly #holder: ChildProcess

  private constructor(name: string, address: string, holder: ChildProcess) {
    this.name = name
    this.address = address
    this.#holder = holder
  }

  static async start(t: Test, name: string, address: string): Promise<Machine> {
    const holder = spawn('unshare', ['--net', 'sleep', 'infinity'], { stdio: 'ignore' })
    const machine = new Machine(name, address, holder)
    // The namespace goes with the last process in it.
    t.teardown(() => holder.kill('SIGKILL'))
    const own = readlinkSync('/proc/self/ns/net')
    await holds(`the network of ${name}`, () => readlinkSync(`/proc/${holder.pid}/ns/net`) !== own)
    run('ip', 'link', 'add', name, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', String(holder.pid))
    t.teardown(() => run('ip', 'link', 'delete', name))
    run('ip', 'link', 'set', name, 'master', BRIDGE, 'up')
    machine.run('ip', 'address', 'add', `${address}/24`, 'dev', 'eth0')
    for (const card of ['lo', 'eth0']) machine.run('ip', 'link', 'set', card, 'up')
    return machine
  }

  /** What starts a program on this machine. */
  get within(): readonly string[] {
    return ['nsenter', `--net=/proc/${this.#holder.pid}/ns/net`]
  }

  run(...argv: string[]): string {
    const [program, ...before] = this.within
    return run(program!, ...before, ...argv)
  }

  /** Its cable, in or out. */
  plug(state: 'up' | 'down'): void {
    run('ip', 'link', 'set', this.name, state)
  }
}

export interface Member {
  readonly machine: Machine
  readonly server: ServerProcess
}

/**
 * Three machines at 10.0.0.1 to 10.0.0.3, each with a member on the standard ports. `tls`: flags that name certificates for
 * clients; the members then tell their health at port 2381.
 */
export async function startMembers(
  t: Test,
  tls: readonly string[] = [],
  flags: readonly string[] = [],
): Promise<{ members: readonly Member[]; directory: string }> {
  const others = run('ip', '-brief', 'link', 'show', 'up')
    .split('\n')
    .filter(line => line !== '' && !line.startsWith('lo '))
  if (others.length > 0)
    throw new Error('this test needs a network of its own: run it with `npm run test:front`')
  run('ip', 'link', 'set', 'lo', 'up')
  run('ip', 'link', 'add', BRIDGE, 'type', 'bridge')
  t.teardown(() => run('ip', 'link', 'delete', BRIDGE))
  run('ip', 'address', 'add', `${HERE}/24`, 'dev', BRIDGE)
  run('ip', 'link', 'set', BRIDGE, 'up')
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-front-'))
  const addressOf = (at: number): string => `10.0.0.${at + 1}`
  const initial = MEMBERS.map((name, at) => `${name}=http://${addressOf(at)}:2380`).join()
  const members: Member[] = []
  t.teardown(async () => {
    await Promise.all(members.map(({ server }) => server.stop('SIGKILL')))
    rmSync(directory, { recursive: true, force: true })
  })
  for (const [at, name] of MEMBERS.entries()) {
    const machine = await Machine.start(t, name, addressOf(at))
    const dataDir = join(directory, name)
    const scheme = tls.length === 0 ? 'http' : 'https'
    const healthUrl = `http://${machine.address}:2381`
    const server = new ServerProcess({
      name,
      clientUrl: tls.length === 0 ? `http://${machine.address}:2379` : healthUrl,
      secureUrl: null,
      dataDir,
      logFile: join(directory, `${name}.log`),
      within: machine.within,
      flags: [
        `--name=${name}`,
        `--data-dir=${dataDir}`,
        `--listen-client-urls=${scheme}://0.0.0.0:2379`,
        `--advertise-client-urls=${scheme}://${machine.address}:2379`,
        `--listen-metrics-urls=${healthUrl}`,
        `--listen-peer-urls=http://${machine.address}:2380`,
        `--initial-advertise-peer-urls=http://${machine.address}:2380`,
        `--initial-cluster=${initial}`,
        ...tls,
        ...flags,
      ],
    })
    server.start()
    members.push({ machine, server })
  }
  for (const { server } of members) await ready(server)
  return { members, directory }
}

export const ready = (server: ServerProcess): Promise<true> =>
  holds(`${server.plan.name} to be ready`, async () => {
    const answer = await server.get('/readyz').catch(() => null)
    return answer?.status === 200
  })

/** As a balancer learns it. */
export async function leaderOf(members: readonly Member[]): Promise<Member> {
  let leader: Member | undefined
  await holds('a leader', async () => {
    const answers = await Promise.all(
      members.map(({ server }) => server.get('/readyz/leader').catch(() => null)),
    )
    leader = members.find((_, at) => answers[at]?.status === 200)
    return leader !== undefined
  })
  return leader!
}

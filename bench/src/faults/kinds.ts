import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import type { Cluster } from '../cluster.js'
import type { Direction, Links } from './links.js'

/** What a fault happens to. */
export interface Scene {
  readonly cluster: Cluster
  readonly links: Links
  readonly leader: number
  /** One of those that follow. */
  readonly follower: number
}

export interface Fault {
  /** How the command line names it. */
  readonly id: string
  readonly title: string
  /** The member that nobody expects to serve before all is over; null: all should go on. */
  readonly down: (scene: Scene) => number | null
  readonly begin: (scene: Scene) => Promise<void>
  readonly end: (scene: Scene) => Promise<void>
  /** A program that it needs. */
  readonly needs?: string
}

const nothing = (): Promise<void> => Promise.resolve()

function ended(id: string, title: string, signal: 'SIGKILL' | 'SIGTERM', who: 'leader' | 'follower'): Fault {
  return {
    id,
    title,
    down: scene => scene[who],
    begin: scene => scene.cluster.stop(scene[who], signal),
    end: async scene => scene.cluster.spawn(scene[who]),
  }
}

function cut(
  id: string,
  title: string,
  directions: (scene: Scene) => readonly Direction[],
  down: Fault['down'] = () => null,
): Fault {
  return {
    id,
    title,
    down,
    begin: async scene => scene.links.cut(directions(scene)),
    end: async ({ links }) => links.mend(),
  }
}

const fromLeader = ({ leader, follower }: Scene): Direction => ({ from: leader, to: follower })
const toLeader = ({ leader, follower }: Scene): Direction => ({ from: follower, to: leader })

const aroundLeader = ({ cluster, leader }: Scene): Direction[] =>
  Array.from({ length: cluster.size }, (_, other) => other)
    .filter(other => other !== leader)
    .flatMap(other => [
      { from: leader, to: other },
      { from: other, to: leader },
    ])

/** Every sync of the leader's disk takes so much longer. */
const SLOW_MS = 200
const STRACE = '/usr/bin/strace'

/** The calls that sync. kvorum's log is written so that each write ends when the disk has it. */
const SYNC_CALLS = { ours: 'fsync,fdatasync,pwrite64', etcd: 'fsync,fdatasync' } as const

/** strace holds up the calls that sync, and lets go of the process when it ends itself. */
function slowDisk(): Fault {
  let tracer: ChildProcess | null = null
  return {
    id: 'leader-disk-slow',
    title: `leader's disk slow (${SLOW_MS} ms more for a sync)`,
    needs: STRACE,
    down: () => null,
    begin: async ({ cluster, leader }) => {
      const calls = SYNC_CALLS[cluster.system]
      const inject = `--inject=${calls}:delay_enter=${SLOW_MS * 1_000}`
      const argv = ['-f', '-o', '/dev/null', `--trace=${calls}`, inject, '-p', String(cluster.pid(leader))]
      tracer = spawn(STRACE, argv, { stdio: 'ignore' })
      await once(tracer, 'spawn')
    },
    end: async () => {
      if (tracer?.exitCode !== null) throw new Error('strace may not slow down the process')
      const ended = once(tracer, 'exit')
      tracer.kill('SIGTERM')
      await ended
    },
  }
}

export const FAULTS: readonly Fault[] = [
  // What the probes and the machine do to the figures by themselves.
  { id: 'none', title: 'none', down: () => null, begin: nothing, end: nothing },
  ended('leader-killed', 'leader killed (`kill -9`)', 'SIGKILL', 'leader'),
  ended('follower-killed', 'follower killed (`kill -9`)', 'SIGKILL', 'follower'),
  {
    id: 'all-killed',
    title: 'all killed at once and started at once',
    down: () => null,
    begin: async ({ cluster }) => {
      await cluster.kill()
      for (let member = 0; member < cluster.size; member++) cluster.spawn(member)
    },
    end: nothing,
  },
  {
    id: 'leader-paused',
    title: 'leader paused (SIGSTOP)',
    down: ({ leader }) => leader,
    begin: async ({ cluster, leader }) => void process.kill(cluster.pid(leader), 'SIGSTOP'),
    end: async ({ cluster, leader }) => void process.kill(cluster.pid(leader), 'SIGCONT'),
  },
  ended('leader-ended', 'leader told to end (SIGTERM)', 'SIGTERM', 'leader'),
  cut('link-cut', 'link leader – follower cut', scene => [fromLeader(scene), toLeader(scene)]),
  cut('link-cut-from-leader', 'only leader → follower cut', scene => [fromLeader(scene)]),
  cut('link-cut-to-leader', 'only follower → leader cut', scene => [toLeader(scene)]),
  cut('leader-isolated', 'leader cut off from both others', aroundLeader, ({ leader }) => leader),
  slowDisk(),
]

/** Those that a list names, by commas; '': all. What needs a program that is not there is left out. */
export const chosenFaults = (list: string): Fault[] =>
  (list === '' ? FAULTS : chosen('faults', list, FAULTS, ({ id }) => id)).filter(({ id, needs }) => {
    if (needs === undefined || existsSync(needs)) return true
    process.stderr.write(`${needs} is not installed; going on without ${id}\n`)
    return false
  })

export function chosen<Item>(
  option: string,
  list: string,
  items: readonly Item[],
  idOf: (item: Item) => string,
): Item[] {
  return list.split(',').map(name => {
    const item = items.find(each => idOf(each) === name)
    if (item === undefined) throw new Error(`--${option}: '${name}' is none of ${items.map(idOf).join(', ')}`)
    return item
  })
}

import { spawn } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Random } from '@kvorum/sim'
import type { ServerProcess } from '../process/serverProcess.js'
import { holds } from '../process/until.js'
import { setClock } from './rig/clock.js'
import type { Rig } from './rig/rig.js'

export interface Injected {
  /** What showed that the fault happened. */
  readonly evidence: string
  heal(): void | Promise<void>
}

/** Resolves once the fault has been seen to hit the member, and rejects if it has not. */
export type Fault = (rig: Rig, node: ServerProcess, random: Random) => Promise<Injected>

type Link = readonly [from: string, to: string]

const peersOf = ({ cluster }: Rig, node: ServerProcess): string[] =>
  cluster.others(node).map(({ plan }) => plan.name)

async function cut({ network }: Rig, links: readonly Link[]): Promise<Injected> {
  const names = links.map(link => link.join('>')).join(' and ')
  for (const link of links) network.cut(...link)
  await holds(`data to be blocked on ${names}`, () => links.every(link => network.hasBlocked(...link)))
  return { evidence: `has data blocked on ${names}`, heal: () => network.mend() }
}

export const cutOneLink: Fault = (rig, node, random) =>
  cut(rig, [[node.plan.name, random.pick(peersOf(rig, node))]])
export const cutOutgoing: Fault = (rig, node) =>
  cut(
    rig,
    peersOf(rig, node).map(peer => [node.plan.name, peer]),
  )
export const cutIncoming: Fault = (rig, node) =>
  cut(
    rig,
    peersOf(rig, node).map(peer => [peer, node.plan.name]),
  )

export const pauseProcess: Fault = async (_, node) => {
  node.pause()
  await holds(`${node.plan.name} to be paused`, () =>
    /^State:\s+T/m.test(readFileSync(`/proc/${node.pid}/status`, 'utf8')),
  )
  return { evidence: 'is paused', heal: () => node.resume() }
}

export const kill: Fault = async (rig, node) => {
  if (!node.runs || (await node.stop('SIGKILL')) !== 'SIGKILL')
    throw new Error(`${node.plan.name} exited before it could be killed`)
  return { evidence: 'was killed', heal: () => rig.start(node) }
}

export const losePower: Fault = async (rig, node, random) => {
  const killed = await kill(rig, node, random)
  return { ...killed, evidence: `lost power and ${await rig.diskOf(node).losePower()} unsynced bytes` }
}

export const fillDisk: Fault = async (rig, node) => {
  const disk = rig.diskOf(node)
  const from = node.log.length
  await holds(`${node.plan.name} to report a full disk`, async () => {
    await disk.fill()
    return node.log.includes(DISK_FULL, from) || STORE_WITHOUT_SPACE.test(node.log.slice(from))
  }).catch((error: unknown) => {
    disk.free()
    throw error
  })
  if (!STORE_WITHOUT_SPACE.test(node.log.slice(from)))
    return { evidence: 'reports a full disk', heal: () => freeDisk(rig, node) }
  await node.ended()
  node.surprises.pop()
  const heal = (): void => {
    disk.free()
    rig.start(node)
  }
  return { evidence: 'exited because its disk filled up during a write of its state store', heal }
}

/** A member looks for free space twice a second. If its disk were filled again before that, it would have nothing new to report. */
async function freeDisk(rig: Rig, node: ServerProcess): Promise<void> {
  rig.diskOf(node).free()
  await node.logged(/Disk space is available again/, node.log.lastIndexOf(DISK_FULL))
}

const DISK_FULL = 'The disk is full'

/** LevelDB cannot go on after a failed write, so the member has to exit (docs/operate/space.md). */
const STORE_WITHOUT_SPACE = /state store could not be written: the disk is full/

/** A member must exit after an I/O error, because it cannot know what is on its disk. */
async function exitsAfter(
  node: ServerProcess,
  breakDisk: () => unknown,
  reason = /The disk failed: .*(EIO|LEVEL_IO_ERROR)/,
): Promise<void> {
  const from = node.log.length
  node.expectEnd()
  await breakDisk()
  if ((await node.ended()) === 0) throw new Error(`${node.plan.name} exited with status 0 after an I/O error`)
  await node.logged(reason, from)
}

/** Every read, write and sync fails. */
export const failDisk: Fault = async (rig, node) => {
  const disk = rig.diskOf(node)
  await exitsAfter(node, () => disk.shutDown())
  await disk.remount()
  return { evidence: 'exited after its whole disk failed with EIO', heal: () => rig.start(node) }
}

/** Only these system calls fail, and what they should have stored is lost. strace exits with the member. */
const failCalls =
  (calls: string): Fault =>
  async (rig, node) => {
    const argv = ['-f', '-p', String(node.pid), '-e', `trace=${calls}`, '-e', `inject=${calls}:error=EIO`]
    await exitsAfter(node, () => spawn('strace', argv, { stdio: 'ignore' }))
    await rig.diskOf(node).losePower()
    return { evidence: `exited after EIO from ${calls}`, heal: () => rig.start(node) }
  }

export const failLogWrites: Fault = failCalls('pwrite64,pwritev')
export const failSyncs: Fault = failCalls('fsync,fdatasync')

/** As if another program took the last free space just after the member had seen that a batch of its state store fits. */
export const takeLastSpace: Fault = async (rig, node) => {
  const state = join(node.plan.dataDir, 'store-0', 'state')
  const logs = readdirSync(state)
    .filter(name => name.endsWith('.log'))
    .flatMap(name => ['-P', join(state, name)])
  const argv = ['-f', '-p', String(node.pid), ...logs, '-e', 'trace=write', '-e', 'inject=write:error=ENOSPC']
  await exitsAfter(node, () => spawn('strace', argv, { stdio: 'ignore' }), STORE_WITHOUT_SPACE)
  return { evidence: 'exited after ENOSPC in its state store', heal: () => rig.start(node) }
}

/** Seconds: longer than a lease, than a session, and more than a year. */
const CLOCK_OFFSETS = [10, 3_600, 400 * 86_400]

/** Healing it is a jump in the other direction. */
export const shiftClock: Fault = async (_, node, random) => {
  const seconds = random.pick([-1, 1]) * random.pick(CLOCK_OFFSETS)
  await setClock(node, seconds)
  return { evidence: `has its clock off by ${seconds} s`, heal: () => setClock(node, 0) }
}

/** Stops a member of the previous release cleanly, and starts it with this one. */
export const upgrade: Fault = async (rig, node) => {
  const version = async (): Promise<string> =>
    (JSON.parse((await node.get('/version')).body) as { etcdserver: string }).etcdserver
  const program = (): string | undefined => readFileSync(`/proc/${node.pid}/cmdline`, 'utf8').split('\0')[1]
  const before = { version: await version(), program: program() }
  const exit = await node.stop('SIGTERM')
  if (exit !== 0) throw new Error(`${node.plan.name} did not stop cleanly: ${exit}`)
  return {
    evidence: `stopped for an upgrade from API version ${before.version}`,
    async heal() {
      rig.start(node)
      await node.healthy()
      if (program() === before.program) throw new Error(`${node.plan.name} still runs ${before.program}`)
    },
  }
}

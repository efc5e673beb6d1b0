import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { closeSync, existsSync, openSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { PodPlace } from './podNetwork.js'

/** As Kubernetes has it, as far as it matters to a process. */
export interface ContainerSpec {
  readonly command?: readonly string[]
  readonly args?: readonly string[]
  readonly env?: readonly EnvironmentEntry[]
  readonly volumeMounts?: readonly { readonly name: string; readonly mountPath: string }[]
  readonly securityContext: {
    readonly readOnlyRootFilesystem: boolean
    readonly allowPrivilegeEscalation: boolean
  }
}

export interface EnvironmentEntry {
  readonly name: string
  readonly value?: string
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string }
    readonly secretKeyRef?: { readonly name: string; readonly key: string }
  }
}

/** What the image of the Dockerfile starts. */
const ENTRYPOINT = ['kvorum']
/** For commands, on a machine that is busy with all the members. */
const PATIENCE = { ETCDCTL_DIAL_TIMEOUT: '60s', ETCDCTL_COMMAND_TIMEOUT: '60s' }

/** $(NAME) stands for the value of a variable that was named before. */
export const expanded = (text: string, known: ReadonlyMap<string, string>): string =>
  text.replace(/\$\(([A-Za-z_][A-Za-z0-9_]*)\)/g, (whole, name: string) => known.get(name) ?? whole)

export interface ContainerParts {
  readonly place: PodPlace
  readonly hostsFile: string
  readonly user: number
  readonly environment: ReadonlyMap<string, string>
  /** Folders by the names of volumes. */
  readonly volumes: ReadonlyMap<string, string>
  /** Where the command `kvorum` is. */
  readonly programs: string
  readonly logFile: string
  /** Written for those who run something in the container: takes a command line. */
  readonly door: string
}

const quoted = (text: string): string => `'${text.replaceAll("'", String.raw`'\''`)}'`

/** A process in a network, a file system and with rights of its own, as the container of a pod is one. */
export class Container {
  readonly #child: ChildProcess
  readonly ended: Promise<number>
  status: number | null = null

  constructor(spec: ContainerSpec, parts: ContainerParts) {
    const { place, environment, programs, user } = parts
    const variables = new Map([
      ['PATH', `${programs}:${process.env['PATH']}`],
      ...Object.entries(PATIENCE),
      ...environment,
    ])
    const rights = `setpriv --reuid=${user} --regid=${user} --clear-groups --no-new-privs --bounding-set=-all --inh-caps=-all`
    const within = `${rights} env -i ${[...variables].map(([name, value]) => quoted(`${name}=${value}`)).join(' ')}`
    const argv = [...(spec.command ?? ENTRYPOINT), ...(spec.args ?? [])].map(each =>
      expanded(each, environment),
    )
    const script = [...mountsOf(spec, parts), `exec ${within} ${argv.map(quoted).join(' ')}`].join('\n')
    const log = openSync(parts.logFile, 'a')
    const room = ['nsenter', `--net=/run/netns/${place.namespace}`, 'unshare', '--mount', 'sh', '-ec', script]
    this.#child = spawn(room[0]!, room.slice(1), { stdio: ['ignore', log, log] })
    closeSync(log)
    const { pid } = this.#child
    writeFileSync(parts.door, `exec nsenter --target ${pid} --net --mount ${within} "$@"\n`)
    this.ended = new Promise(resolve => {
      this.#child.once('exit', code => {
        this.status = code ?? 137
        resolve(this.status)
      })
    })
  }

  kill(signal: 'SIGTERM' | 'SIGKILL'): void {
    this.#child.kill(signal)
  }
}

/** The root file system is that of this machine, read-only; where volumes are mounted there is nothing else. */
function mountsOf(spec: ContainerSpec, { hostsFile, volumes }: ContainerParts): string[] {
  const mounts = spec.volumeMounts ?? []
  const parents = new Set(mounts.map(({ mountPath }) => existingParent(mountPath)))
  return [
    `mount --bind ${quoted(hostsFile)} /etc/hosts`,
    ...[...parents].map(parent => `mount -t tmpfs none ${parent}`),
    ...mounts.map(
      ({ name, mountPath }) =>
        `mkdir -p ${mountPath}; mount --bind ${quoted(volumes.get(name)!)} ${mountPath}`,
    ),
    ...(spec.securityContext.readOnlyRootFilesystem ? ['mount -o remount,bind,ro /'] : []),
  ]
}

function existingParent(path: string): string {
  const parent = dirname(path)
  return existsSync(parent) ? parent : existingParent(parent)
}

/** The status that a probe gets from a pod; 0: none. */
export function probed(
  hub: string,
  address: string,
  port: number,
  path: string,
  seconds: number,
): Promise<number> {
  const url = `http://${address}:${port}${path}`
  const ask = [
    '--silent',
    '--output',
    '/dev/null',
    '--write-out',
    '%{http_code}',
    '--max-time',
    `${seconds}`,
    url,
  ]
  return new Promise(resolve => {
    execFile('nsenter', [`--net=/run/netns/${hub}`, 'curl', ...ask], (_, stdout) => resolve(Number(stdout)))
  })
}

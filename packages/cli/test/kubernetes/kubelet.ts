import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pause } from '../process/until.js'
import type { ApiServer } from './apiServer.js'
import { Container, expanded, probed, type ContainerSpec, type EnvironmentEntry } from './container.js'
import { PodNetwork, type PodPlace } from './podNetwork.js'

const ROUND_MS = 250
const NODE = 'machine'
/** Between the end of a process and its next start. */
const BACK_OFF_MS = 1_000

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string }
  readonly timeoutSeconds?: number
  readonly failureThreshold?: number
}

interface PodContainer extends ContainerSpec {
  readonly name: string
  readonly image: string
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[]
  readonly startupProbe?: Probe
  readonly livenessProbe?: Probe
  readonly readinessProbe?: Probe
}

interface Volume {
  readonly name: string
  readonly persistentVolumeClaim?: { readonly claimName: string }
  readonly secret?: { readonly secretName: string }
}

export interface Pod {
  readonly metadata: {
    readonly name: string
    readonly namespace: string
    readonly uid: string
    readonly deletionTimestamp?: string
    readonly labels: Readonly<Record<string, string>>
  }
  readonly spec: {
    readonly nodeName?: string
    readonly hostname?: string
    readonly subdomain?: string
    readonly restartPolicy: 'Always' | 'Never'
    readonly securityContext: { readonly runAsUser: number }
    readonly containers: readonly [PodContainer]
    readonly volumes?: readonly Volume[]
  }
}

interface Running {
  readonly pod: Pod
  readonly place: PodPlace
  container: Container
  ready: boolean
  hasStarted: boolean
  failures: number
  leaving: boolean
  restarts: number
}

const podPath = ({ metadata }: Pod): string =>
  `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`

/**
 * What a machine of Kubernetes does with pods, with processes in namespaces instead of containers: it starts what the API
 * server has, each pod with an address that no other had, asks its probes, starts again what ends, and reports all that.
 */
export class Kubelet {
  readonly #api: ApiServer
  readonly #network: PodNetwork
  readonly #directory: string
  readonly #running = new Map<string, Running>()
  /** Pods whose process has done its work. */
  readonly #done = new Set<string>()
  #ended = false
  #loop: Promise<void> = Promise.resolve()

  constructor(api: ApiServer, network: PodNetwork, directory: string) {
    this.#api = api
    this.#network = network
    this.#directory = directory
    for (const folder of ['volumes', 'logs', 'doors']) mkdirSync(join(directory, folder), { mode: 0o755 })
  }

  start(): void {
    const rounds = async (): Promise<void> => {
      while (!this.#ended) {
        await this.#round()
        await pause(ROUND_MS)
      }
    }
    this.#loop = rounds()
    this.#loop.catch(error => process.stderr.write(`the kubelet of the test ended: ${error.stack}\n`))
  }

  /** Rejects with what went wrong meanwhile. */
  async end(): Promise<void> {
    this.#ended = true
    for (const { container } of this.#running.values()) container.kill('SIGKILL')
    await Promise.all([...this.#running.values()].map(({ container }) => container.ended))
    await this.#loop
  }

  /** By name: the address, and how often it was started again. */
  get pods(): ReadonlyMap<string, { readonly address: string; readonly restarts: number }> {
    return new Map(
      [...this.#running.values()].map(({ pod, place, restarts }) => [
        pod.metadata.name,
        { address: place.address, restarts },
      ]),
    )
  }

  async #get<Value>(path: string): Promise<Value> {
    const { status, body } = await this.#api.ask('GET', path)
    if (status !== 200) throw new Error(`GET ${path}: ${status} ${JSON.stringify(body)}`)
    return body as Value
  }

  /** What is gone meanwhile, or another one by now, need not hear it. */
  async #tell(method: 'POST' | 'PATCH' | 'DELETE', path: string, what: object): Promise<void> {
    const { status, body } = await this.#api.ask(method, path, what)
    if (status >= 400 && status !== 404 && status !== 409)
      throw new Error(`${method} ${path}: ${status} ${JSON.stringify(body)}`)
  }

  async #round(): Promise<void> {
    const { items } = await this.#get<{ items: readonly Pod[] }>('/api/v1/pods')
    for (const pod of items) {
      const running = this.#running.get(pod.metadata.uid)
      const isOver = this.#done.has(pod.metadata.uid)
      if (pod.metadata.deletionTimestamp !== undefined) void this.#leave(pod, running)
      else if (running === undefined && !isOver) await this.#begin(pod)
    }
    await Promise.all([...this.#running.values()].map(running => this.#look(running)))
    this.#name()
  }

  async #begin(pod: Pod): Promise<void> {
    const { metadata, spec } = pod
    if (spec.nodeName === undefined) {
      const binding = {
        apiVersion: 'v1',
        kind: 'Binding',
        metadata: { name: metadata.name },
        target: { kind: 'Node', name: NODE },
      }
      await this.#tell('POST', `${podPath(pod)}/binding`, binding)
    }
    const volumes = await this.#volumes(pod)
    if (volumes === null) return
    const place = this.#network.open()
    const environment = await this.#environment(pod)
    const start = (): Container =>
      new Container(spec.containers[0], {
        place,
        hostsFile: this.#network.hostsFile,
        user: spec.securityContext.runAsUser,
        environment,
        volumes,
        programs: join(this.#directory, 'bin'),
        logFile: join(this.#directory, 'logs', metadata.name),
        door: join(this.#directory, 'doors', metadata.name),
      })
    const running: Running = {
      pod,
      place,
      container: start(),
      ready: false,
      hasStarted: false,
      failures: 0,
      leaving: false,
      restarts: 0,
    }
    this.#running.set(metadata.uid, running)
    await this.#report(running, 'Running')
    void this.#keep(running, start)
  }

  /** Starts it again when it ends, or reports the end. */
  async #keep(running: Running, start: () => Container): Promise<void> {
    for (;;) {
      const status = await running.container.ended
      if (this.#ended || running.leaving) return
      running.ready = false
      running.hasStarted = false
      if (running.pod.spec.restartPolicy === 'Never') {
        this.#done.add(running.pod.metadata.uid)
        await this.#report(running, status === 0 ? 'Succeeded' : 'Failed')
        this.#forget(running)
        return
      }
      await this.#report(running, 'Running')
      await pause(BACK_OFF_MS)
      if (this.#ended || running.leaving) return
      running.restarts++
      running.container = start()
    }
  }

  #forget({ pod, place }: Running): void {
    this.#running.delete(pod.metadata.uid)
    this.#network.close(place.namespace)
  }

  async #leave(pod: Pod, running: Running | undefined): Promise<void> {
    if (running?.leaving === true) return
    if (running !== undefined) {
      running.leaving = true
      running.container.kill('SIGTERM')
      await running.container.ended
      this.#forget(running)
    }
    const now = { gracePeriodSeconds: 0, preconditions: { uid: pod.metadata.uid } }
    await this.#tell('DELETE', podPath(pod), now)
  }

  /** Asks the probes, each round instead of at the times that they say. */
  async #look(running: Running): Promise<void> {
    const [spec] = running.pod.spec.containers
    if (running.leaving || running.container.status !== null) return
    const passes = async (probe: Probe | undefined): Promise<boolean> => {
      if (probe === undefined) return true
      const port = spec.ports!.find(({ name }) => name === probe.httpGet.port)!.containerPort
      const status = await probed(
        this.#network.hub,
        running.place.address,
        port,
        probe.httpGet.path,
        probe.timeoutSeconds ?? 1,
      )
      return status >= 200 && status < 400
    }
    running.hasStarted ||= await passes(spec.startupProbe)
    if (!running.hasStarted) return
    running.failures = (await passes(spec.livenessProbe)) ? 0 : running.failures + 1
    if (running.failures >= (spec.livenessProbe?.failureThreshold ?? 3)) running.container.kill('SIGKILL')
    const ready = await passes(spec.readinessProbe)
    if (ready === running.ready || running.leaving) return
    running.ready = ready
    await this.#report(running, 'Running')
  }

  async #report({ pod, place, ready, restarts }: Running, phase: string): Promise<void> {
    const { name, image } = pod.spec.containers[0]
    const at = new Date().toISOString()
    const state =
      phase === 'Running'
        ? { running: { startedAt: at } }
        : { terminated: { exitCode: phase === 'Failed' ? 1 : 0 } }
    const conditions = ['PodScheduled', 'Initialized', 'ContainersReady', 'Ready'].map(type => ({
      type,
      status: type.endsWith('Ready') && !ready ? 'False' : 'True',
      lastTransitionTime: at,
    }))
    const containerStatuses = [{ name, image, imageID: image, ready, restartCount: restarts, state }]
    const status = {
      phase,
      podIP: place.address,
      podIPs: [{ ip: place.address }],
      startTime: at,
      conditions,
      containerStatuses,
    }
    await this.#tell('PATCH', `${podPath(pod)}/status`, { status })
  }

  /** A folder for each volume; null: a claim is not there, or about to go. */
  async #volumes(pod: Pod): Promise<Map<string, string> | null> {
    const folders = new Map<string, string>()
    const user = pod.spec.securityContext.runAsUser
    const base = `/api/v1/namespaces/${pod.metadata.namespace}`
    for (const { name, persistentVolumeClaim: claim, secret } of pod.spec.volumes ?? []) {
      if (claim !== undefined) {
        const path = `${base}/persistentvolumeclaims/${claim.claimName}`
        const { status, body } = await this.#api.ask('GET', path)
        const { metadata } = body as { metadata: { uid: string; deletionTimestamp?: string } }
        if (status !== 200 || metadata.deletionTimestamp !== undefined) return null
        folders.set(name, this.#folder(metadata.uid, user))
      }
      if (secret !== undefined) {
        const { data } = await this.#get<{ data: Record<string, string> }>(
          `${base}/secrets/${secret.secretName}`,
        )
        const folder = this.#folder(`secret-${pod.metadata.uid}`, user)
        for (const [file, text] of Object.entries(data))
          writeFileSync(join(folder, file), Buffer.from(text, 'base64'))
        folders.set(name, folder)
      }
    }
    return folders
  }

  /** With the owner and mode that fsGroup gives to the root of a volume. */
  #folder(name: string, user: number): string {
    const folder = join(this.#directory, 'volumes', name)
    mkdirSync(folder, { recursive: true })
    chownSync(folder, 0, user)
    chmodSync(folder, 0o2775)
    return folder
  }

  async #environment(pod: Pod): Promise<Map<string, string>> {
    const known = new Map<string, string>()
    for (const entry of pod.spec.containers[0].env ?? [])
      known.set(entry.name, await this.#valueOf(pod, entry, known))
    return known
  }

  async #valueOf(
    pod: Pod,
    { value, valueFrom }: EnvironmentEntry,
    known: Map<string, string>,
  ): Promise<string> {
    if (valueFrom?.fieldRef !== undefined) {
      const field = valueFrom.fieldRef.fieldPath.replace('metadata.', '') as 'name' | 'namespace' | 'uid'
      return pod.metadata[field]
    }
    if (valueFrom?.secretKeyRef === undefined) return expanded(value ?? '', known)
    const { name, key } = valueFrom.secretKeyRef
    const path = `/api/v1/namespaces/${pod.metadata.namespace}/secrets/${name}`
    const { data } = await this.#get<{ data: Record<string, string> }>(path)
    return Buffer.from(data[key]!, 'base64').toString()
  }

  /** What the DNS of a cluster would say of members, and of the Service of those that are ready. */
  #name(): void {
    this.#network.name(
      [...this.#running.values()].flatMap(({ pod, place, ready, leaving }) => {
        const { hostname, subdomain } = pod.spec
        if (subdomain === undefined) return []
        const domain = `${pod.metadata.namespace}.svc`
        const service = subdomain.replace(/-members$/, '')
        return [
          [place.address, `${hostname}.${subdomain}.${domain}`] as const,
          ...(ready && !leaving ? [[place.address, `${service}.${domain}`] as const] : []),
        ]
      }),
    )
  }
}

import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { Follower } from '../interop/program.js'
import { Cluster } from '../process/cluster.js'
import { cleanEnvironment, KVORUM } from '../process/program.js'
import { holds } from '../process/until.js'
import { ApiServer } from './apiServer.js'
import { ROOT } from './chart.js'
import { Kubelet } from './kubelet.js'
import { PodNetwork } from './podNetwork.js'

const WRITER = fileURLToPath(new URL('writerProgram.js', import.meta.url))
const PAGE = 'docs/operate/kubernetes.md'
/** What looks after the objects of the chart. Those that look after machines would miss some. */
const CONTROLLERS = [
  'statefulset-controller',
  'job-controller',
  'cronjob-controller',
  'disruption-controller',
  'garbage-collector-controller',
  'persistentvolumeclaim-protection-controller',
]
const COMMAND_MS = 300_000

/** The blocks of commands below a heading of the page. */
function commandsUnder(heading: string): string {
  const page = readFileSync(join(ROOT, PAGE), 'utf8')
  const section = page.split(/^## /m).find(text => text.startsWith(`${heading}\n`))
  const blocks = [...(section ?? '').matchAll(/^```sh no-run\n([\s\S]*?)^```/gm)].map(([, block]) => block)
  if (blocks.length === 0) throw new Error(`${PAGE} has no commands under "${heading}"`)
  return blocks.join('\n')
}

/** Writes while other things happen. */
export class Writer {
  readonly acknowledged: string[] = []
  readonly #child: ChildProcess

  constructor(t: Test, hub: string, hostsFile: string, endpoints: readonly string[]) {
    const script = `mount --bind '${hostsFile}' /etc/hosts; exec '${process.execPath}' '${WRITER}' ${endpoints.join(' ')}`
    const room = [`--net=/run/netns/${hub}`, 'unshare', '--mount', 'sh', '-ec', script]
    this.#child = spawn('nsenter', room, { env: cleanEnvironment(), stdio: ['pipe', 'pipe', 'inherit'] })
    createInterface({ input: this.#child.stdout! }).on('line', key => this.acknowledged.push(key))
    t.teardown(() => this.#child.kill('SIGKILL'))
  }

  async progress(more = 50): Promise<void> {
    const wanted = this.acknowledged.length + more
    await holds(`${more} more writes`, () => this.acknowledged.length >= wanted)
  }

  async end(): Promise<void> {
    const ended = once(this.#child, 'close')
    this.#child.stdin!.end()
    await ended
  }
}

/**
 * Kubernetes without machines: a real API server and its controllers, and for the pods processes of this machine in
 * networks of their own. Commands of the manual are carried out as they stand there; only those that would have to reach
 * into a container take another way.
 */
export class Stage {
  readonly directory: string
  readonly network: PodNetwork
  readonly kubelet: Kubelet
  readonly api: ApiServer
  readonly #t: Test
  readonly #kubeconfig: string

  private constructor(t: Test, directory: string, network: PodNetwork, kubelet: Kubelet, api: ApiServer) {
    this.#t = t
    this.directory = directory
    this.network = network
    this.kubelet = kubelet
    this.api = api
    this.#kubeconfig = join(directory, 'kubeconfig')
  }

  static async open(t: Test): Promise<Stage> {
    const store = await Cluster.start(t, { nodes: 1 })
    const api = await ApiServer.start(t, store.endpoints)
    const directory = mkdtempSync(join(tmpdir(), 'kvorum-pods-'))
    chmodSync(directory, 0o755)
    const network = new PodNetwork(join(directory, 'hosts'))
    const kubelet = new Kubelet(api, network, directory)
    const stage = new Stage(t, directory, network, kubelet, api)
    t.teardown(async () => {
      await kubelet.end().finally(() => network.end())
      if (!t.passing()) t.comment(stage.#lastWords())
      rmSync(directory, { recursive: true, force: true })
    })
    stage.#prepare()
    stage.#control(t)
    kubelet.start()
    return stage
  }

  /** The folder in which somebody has a checkout and his settings, and the programs that he runs. */
  #prepare(): void {
    this.api.writeKubeconfig(this.#kubeconfig)
    const programs = join(this.directory, 'bin')
    const shims = join(this.directory, 'shims')
    for (const folder of [programs, shims]) mkdirSync(folder, { mode: 0o755 })
    const write = (path: string, script: string): void =>
      writeFileSync(path, `#!/bin/sh\n${script}`, { mode: 0o755 })
    write(join(programs, 'kvorum'), `exec '${process.execPath}' '${KVORUM}' "$@"\n`)
    write(
      join(shims, 'kubectl'),
      `case $1 in
exec) door='${this.directory}/doors/'$2; shift 3; . "$door" ;;
logs) cat '${this.directory}/logs/'"\${2#job/}"-* ;;
*) PATH=$REST exec kubectl "$@" ;;
esac
`,
    )
    symlinkSync(join(ROOT, 'deploy'), join(this.directory, 'deploy'))
    this.set({})
  }

  /** Changes the settings that the page keeps in a file. */
  set(settings: object): void {
    writeFileSync(
      join(this.directory, 'my-values.yaml'),
      JSON.stringify({ storage: { size: '20Gi' }, ...settings }),
    )
  }

  #control(t: Test): void {
    new Follower(t, 'kube-controller-manager', [
      `--kubeconfig=${this.#kubeconfig}`,
      `--controllers=${CONTROLLERS.join()}`,
      '--leader-elect=false',
      '--secure-port=0',
    ])
  }

  /** Carries out what the page says under a heading, with `exact` in place of what it has as an example. */
  async follow(heading: string, exact: Readonly<Record<string, string>> = {}): Promise<string> {
    let script = commandsUnder(heading)
    for (const [example, real] of Object.entries(exact)) {
      if (!script.includes(example)) throw new Error(`${PAGE} says nothing of ${example} under "${heading}"`)
      script = script.replaceAll(example, real)
    }
    const begun = performance.now()
    const said = await this.run(script)
    this.#t.comment(`${heading}: ${Math.round((performance.now() - begun) / 1000)} s`)
    return said
  }

  run(script: string): Promise<string> {
    const path = process.env['PATH']!
    const env = cleanEnvironment({
      PATH: `${join(this.directory, 'shims')}:${path}`,
      REST: path,
      KUBECONFIG: this.#kubeconfig,
      HOME: this.directory,
    })
    const options = { cwd: this.directory, env, timeout: COMMAND_MS }
    return new Promise((resolve, reject) => {
      execFile('bash', ['-eo', 'pipefail', '-c', script], options, (error, stdout, stderr) => {
        if (error === null) resolve(stdout)
        else reject(new Error(`${script}\n${stdout}\n${stderr}`))
      })
    })
  }

  #lastWords(): string {
    const logs = join(this.directory, 'logs')
    return [...this.kubelet.pods.keys()]
      .map(name => `--- ${name}\n${readFileSync(join(logs, name), 'utf8').slice(-3_000)}`)
      .join('\n')
  }
}

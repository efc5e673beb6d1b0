import { spawn, type ChildProcess } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { stringify } from 'yaml'
import { freePorts } from '../process/cluster.js'
import type { ServerProcess } from '../process/serverProcess.js'
import { holds, until } from '../process/until.js'

const HOST = '127.0.0.1'
export const RULES = fileURLToPath(new URL('../../../../../deploy/observe/alerts.yml', import.meta.url))

interface Alert {
  readonly state: string
  readonly value: string
  readonly labels: Readonly<Record<string, string>>
  readonly annotations: Readonly<Record<string, string>>
}

export interface Series {
  readonly metric: Readonly<Record<string, string>>
  readonly value: readonly [number, string]
}

export interface PrometheusOptions {
  /** The rules of the project, unless told otherwise. */
  readonly rules?: string
  /** The name of the job, which is also the cluster's: dashboards choose by one or the other. */
  readonly job?: string
}

/** A rule waits up to a minute, and looks two minutes back. */
const FIRES_WITHIN_MS = 240_000

/** The real one, which asks the members every second. */
export class Prometheus {
  readonly #url: string
  readonly #child: ChildProcess

  private constructor(url: string, child: ChildProcess) {
    this.#url = url
    this.#child = child
  }

  static async start(
    t: Test,
    directory: string,
    nodes: readonly ServerProcess[],
    { rules = RULES, job = 'kvorum' }: PrometheusOptions = {},
  ): Promise<Prometheus> {
    const [port] = await freePorts(1)
    const config = join(directory, 'prometheus.yml')
    const targets = nodes.map(({ plan }) => new URL(plan.clientUrl).host)
    writeFileSync(
      config,
      stringify({
        global: { scrape_interval: '1s', evaluation_interval: '1s' },
        rule_files: [rules],
        scrape_configs: [{ job_name: job, static_configs: [{ targets, labels: { cluster: job } }] }],
      }),
    )
    const child = spawn(
      'prometheus',
      [
        `--config.file=${config}`,
        `--storage.tsdb.path=${join(directory, 'prometheus')}`,
        `--web.listen-address=${HOST}:${port}`,
      ],
      { stdio: 'ignore' },
    )
    const prometheus = new Prometheus(`http://${HOST}:${port}`, child)
    t.teardown(() => prometheus.#stop())
    await holds('Prometheus to see all members', async () => {
      const up = await prometheus.ask('sum(up)').catch(() => [])
      return up[0]?.value[1] === String(nodes.length)
    })
    return prometheus
  }

  async ask(query: string): Promise<readonly Series[]> {
    const answer = await this.#get(`query?query=${encodeURIComponent(query)}`)
    return (answer as { readonly result: readonly Series[] }).result
  }

  /** Until it fires of the member, or of the whole cluster. */
  fires(name: string, member: ServerProcess | null): Promise<Alert> {
    const instance = member === null ? undefined : new URL(member.plan.clientUrl).host
    const isIt = ({ state, labels }: Alert): boolean =>
      state === 'firing' && labels['alertname'] === name && labels['instance'] === instance
    return until(`the alert ${name}`, async () => (await this.alerts()).find(isIt) ?? null, FIRES_WITHIN_MS)
  }

  async alerts(): Promise<readonly Alert[]> {
    return ((await this.#get('alerts')) as { readonly alerts: readonly Alert[] }).alerts
  }

  async #get(path: string): Promise<unknown> {
    const response = await fetch(`${this.#url}/api/v1/${path}`)
    const body = (await response.json()) as { readonly data?: unknown; readonly error?: string }
    if (body.error !== undefined) throw new Error(body.error)
    return body.data
  }

  #stop(): Promise<void> {
    return new Promise(resolve => {
      this.#child.once('exit', () => resolve())
      if (!this.#child.kill()) resolve()
    })
  }
}

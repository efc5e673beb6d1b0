import { generateKeyPairSync } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { request, type RequestOptions } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Follower } from '../interop/program.js'
import { freePorts } from '../process/cluster.js'
import { until } from '../process/until.js'

const TOKEN = 'the-token-of-the-test'
/** It is started many times a run of the suite, and looks at all its resources each time. */
const READY_WITHIN_MS = 180_000
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps'

const CONTENT_TYPES = {
  GET: 'application/json',
  POST: 'application/json',
  DELETE: 'application/json',
  PATCH: 'application/merge-patch+json',
}
type Method = keyof typeof CONTENT_TYPES

export interface Answer {
  readonly status: number
  readonly body: unknown
}

export interface ConfigMaps {
  readonly metadata: { readonly resourceVersion: string }
  readonly items: readonly { readonly metadata: { readonly name: string } }[]
}

interface WatchLine {
  readonly type: string
  readonly object: { readonly metadata: { readonly name: string; readonly resourceVersion: string } }
}

/** A Kubernetes API server on the loopback that keeps everything in the cluster under test. */
export class ApiServer {
  readonly #program: Follower
  readonly #port: number
  readonly #directory: string

  private constructor(program: Follower, port: number, directory: string) {
    this.#program = program
    this.#port = port
    this.#directory = directory
  }

  static async start(
    t: Test,
    endpoints: readonly string[],
    flags: readonly string[] = [],
  ): Promise<ApiServer> {
    const directory = mkdtempSync(join(tmpdir(), 'kvorum-kubernetes-'))
    const path = (name: string): string => join(directory, name)
    const { privateKey } = generateKeyPairSync('rsa', {
      modulusLength: 2048,
      publicKeyEncoding: { type: 'spki', format: 'pem' },
      privateKeyEncoding: { type: 'pkcs1', format: 'pem' },
    })
    writeFileSync(path('accounts.key'), privateKey)
    writeFileSync(path('tokens'), `${TOKEN},admin,1,system:masters\n`)
    const [port] = await freePorts(1)
    const program = new Follower(t, 'kube-apiserver', [
      `--etcd-servers=${endpoints.join()}`,
      '--service-account-issuer=https://kubernetes.default.svc',
      `--service-account-key-file=${path('accounts.key')}`,
      `--service-account-signing-key-file=${path('accounts.key')}`,
      `--cert-dir=${path('certificates')}`,
      '--bind-address=127.0.0.1',
      '--advertise-address=127.0.0.1',
      `--secure-port=${port}`,
      `--token-auth-file=${path('tokens')}`,
      '--service-cluster-ip-range=10.0.0.0/24',
      '--disable-admission-plugins=ServiceAccount',
      ...flags,
    ])
    t.teardown(async () => {
      await program.end('SIGKILL')
      rmSync(directory, { recursive: true, force: true })
    })
    const server = new ApiServer(program, port!, directory)
    await until(
      'the API server to be ready',
      async () => {
        if (program.status !== null) throw new Error(`the API server ended: ${program.text.slice(-2_000)}`)
        return (await server.ask('GET', '/readyz').catch(() => null))?.status === 200 ? true : null
      },
      READY_WITHIN_MS,
    )
    return server
  }

  /** Everything it has logged. */
  get log(): string {
    return this.#program.text
  }

  /** For programs that are clients of it. */
  writeKubeconfig(path: string): void {
    const cluster = {
      server: `https://127.0.0.1:${this.#port}`,
      'certificate-authority-data': this.#authority(),
    }
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'admin', user: { token: TOKEN } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
      'current-context': 'test',
    }
    writeFileSync(path, JSON.stringify(config), { mode: 0o600 })
  }

  #authority(): string {
    return readFileSync(join(this.#directory, 'certificates/apiserver.crt')).toString('base64')
  }

  ask(method: Method, path: string, body?: object): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const sent = request(this.#options(method, path), response => {
        const chunks: Buffer[] = []
        response.on('data', (chunk: Buffer) => chunks.push(chunk))
        response.on('error', reject)
        response.on('end', () => {
          const text = Buffer.concat(chunks).toString()
          resolve({ status: response.statusCode!, body: text.startsWith('{') ? JSON.parse(text) : text })
        })
      })
      sent.on('error', reject)
      if (body === undefined) return void sent.end()
      const text = Buffer.from(JSON.stringify(body))
      // Node.js says it by itself, but not for DELETE.
      sent.setHeader('content-length', text.length)
      sent.end(text)
    })
  }

  /** Whether it is there afterwards; false: nobody knows. */
  async createConfigMap(name: string): Promise<boolean> {
    const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data: { name } }
    const { status } = await this.ask('POST', CONFIG_MAPS, body).catch(() => ({ status: 0 }))
    return status === 201 || status === 409
  }

  async configMaps(query = ''): Promise<ConfigMaps> {
    const { status, body } = await this.ask('GET', CONFIG_MAPS + query)
    if (status !== 200) throw new Error(`the list is refused with ${status}: ${JSON.stringify(body)}`)
    return body as ConfigMaps
  }

  /** Names as they are added after `resourceVersion`, by a client that goes on where a watch has ended. */
  watchConfigMaps(
    t: Test,
    resourceVersion: string,
  ): { readonly added: string[]; readonly problems: string[] } {
    const added: string[] = []
    const problems: string[] = []
    let last = resourceVersion
    let ended = false
    const take = (line: string): void => {
      const { type, object } = JSON.parse(line) as WatchLine
      if (type === 'ADDED') added.push(object.metadata.name)
      else problems.push(line)
      last = object.metadata.resourceVersion
    }
    const open = (): void => {
      if (ended) return
      const sent = request(
        this.#options('GET', `${CONFIG_MAPS}?watch=1&resourceVersion=${last}`),
        response => {
          let rest = ''
          response.setEncoding('utf8')
          response.on('data', (text: string) => {
            const lines = (rest + text).split('\n')
            rest = lines.pop()!
            lines.forEach(take)
          })
          response.on('error', () => {})
          response.on('close', () => setTimeout(open, 50))
        },
      )
      sent.on('error', () => {})
      sent.end()
      t.teardown(() => sent.destroy())
    }
    t.teardown(() => {
      ended = true
    })
    open()
    return { added, problems }
  }

  #options(method: Method, path: string): RequestOptions {
    return {
      method,
      path,
      host: '127.0.0.1',
      port: this.#port,
      ca: readFileSync(join(this.#directory, 'certificates/apiserver.crt')),
      headers: { authorization: `Bearer ${TOKEN}`, 'content-type': CONTENT_TYPES[method] },
      agent: false,
    }
  }
}
